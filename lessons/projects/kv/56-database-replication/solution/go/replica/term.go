package replica

import "slices"

// chooseTerm returns the term with which this leader marks its entries. After a promotion, terms
// reveal the entries of the former leader that the new one lacks.
//
// Each member has its own terms: with three members, every third number. A restarted leader may
// continue its term, because it stores each entry before it sends it.
func (n *Node) chooseTerm() uint64 {
	names := slices.Clone(n.config.Members)
	slices.Sort(names)

	term := n.log.lastTerm()
	for term == 0 || names[term%uint64(len(names))] != n.config.ID {
		term++
	}
	return term
}
