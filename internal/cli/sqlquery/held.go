package sqlquery

import "slices"

// heldBytesMax limits the rows that a heldOutput holds back.
const heldBytesMax = 16 << 20

// A heldOutput holds back a result until it is released or grows too large.
type heldOutput struct {
	out Output

	columns  []string
	rows     [][][]byte
	bytes    int
	released bool // the output has begun
}

func (h *heldOutput) Columns(names []string) error {
	h.columns = names
	return nil
}

func (h *heldOutput) Row(values [][]byte) error {
	const sliceBytes = 32
	if h.released {
		return h.out.Row(values)
	}
	row := make([][]byte, len(values))
	for i, value := range values {
		row[i] = slices.Clone(value)
		h.bytes += sliceBytes + len(value)
	}
	h.rows = append(h.rows, row)
	h.bytes += sliceBytes
	if h.bytes > heldBytesMax {
		return h.release()
	}
	return nil
}

// release writes what has been held back, unless it has done so already.
func (h *heldOutput) release() error {
	if h.released {
		return nil
	}
	h.released = true
	if err := h.out.Columns(h.columns); err != nil {
		return err
	}
	for _, row := range h.rows {
		if err := h.out.Row(row); err != nil {
			return err
		}
	}
	h.rows = nil
	return nil
}
