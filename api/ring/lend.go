package ring

import "slices"

// Lend returns the stand-in for each of some slots: the first in the slot's order that stays within [OverloadPercent] of its share. This is
// consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, 2018). held has the number of other slots that each stand-in
// serves. Without stand-ins, each slot gets NoNode.
//
// The members choose by it when they apply the Raft log, so its results must never change.
func Lend(slots []Slot, standIns []Contender, held map[NodeIndex]int) []NodeIndex {
	total, weights := len(slots), 0
	for _, standIn := range standIns {
		total += held[standIn.Index]
		weights += int(standIn.weight)
	}
	room := make(map[NodeIndex]int, len(standIns))
	for _, standIn := range standIns {
		room[standIn.Index] = loadMax(total, int(standIn.weight), weights, OverloadPercent) - held[standIn.Index]
	}
	isFull := func(standIn Contender) bool { return room[standIn.Index] <= 0 }
	open := slices.DeleteFunc(slices.Clone(standIns), isFull)
	chosen := make([]NodeIndex, len(slots))
	for i, slot := range slots {
		chosen[i] = FirstInOrder(slot, open)
		room[chosen[i]]--
		if room[chosen[i]] == 0 {
			open = slices.DeleteFunc(open, isFull)
		}
	}
	return chosen
}
