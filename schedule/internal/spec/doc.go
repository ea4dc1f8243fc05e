// Package spec answers one question: when does a job fire?
package spec
