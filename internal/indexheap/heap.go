// Package indexheap has a heap whose items know their position, so that container/heap can move or
// remove any of them.
package indexheap

import "slices"

// An Order describes the items of a Heap. Its methods are called on its zero value.
type Order[T any] interface {
	// Less reports whether a leaves the heap before b.
	Less(a, b T) bool
	// SetIndex stores an item's position, which is -1 once it has left the heap.
	SetIndex(item T, index int)
}

// A Heap implements heap.Interface. Change it only through package container/heap.
type Heap[T any, O Order[T]] []T

// Len returns the number of items.
func (h Heap[T, O]) Len() int { return len(h) }

// Less compares two items by their positions.
func (h Heap[T, O]) Less(i, j int) bool {
	var order O
	return order.Less(h[i], h[j])
}

// Swap exchanges two items.
func (h Heap[T, O]) Swap(i, j int) {
	var order O
	h[i], h[j] = h[j], h[i]
	order.SetIndex(h[i], i)
	order.SetIndex(h[j], j)
}

// Push appends an item.
func (h *Heap[T, O]) Push(item any) {
	var order O
	order.SetIndex(item.(T), len(*h))
	*h = append(*h, item.(T))
}

// Pop removes the last item, and returns it.
func (h *Heap[T, O]) Pop() any {
	var order O
	last := len(*h) - 1
	item := (*h)[last]
	order.SetIndex(item, -1)
	*h = slices.Delete(*h, last, last+1)
	return item
}
