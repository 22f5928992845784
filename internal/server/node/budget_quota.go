package node

// UnusedQuota returns the memory that the budget reserves for the state, and that the state doesn't take.
func (h *holders) UnusedQuota() int64 {
	m := h.machine.Load()
	if m == nil {
		return 0
	}
	return max(h.budget.State-m.Holders[0].Bytes-m.Loose, 0)
}
