package mutants

// disagreeMutants are the rules by which replicas notice that their schedules differ.
var disagreeMutants = []Mutant{}
