package mutants

// listsMutants are the rules by which clients compare their node lists.
var listsMutants = []Mutant{}
