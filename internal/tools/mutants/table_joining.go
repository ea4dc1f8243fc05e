package mutants

// joiningMutants are the rules for joining nodes.
var joiningMutants = []Mutant{}
