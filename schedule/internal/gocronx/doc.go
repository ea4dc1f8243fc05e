// Package gocronx answers one question: what must we know about gocron?
package gocronx
