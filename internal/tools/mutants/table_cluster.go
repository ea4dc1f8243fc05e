package mutants

// clusterMutants are the rules for Redis Cluster.
var clusterMutants = []Mutant{}
