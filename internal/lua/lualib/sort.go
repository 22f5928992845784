package lualib

// elementBytes is the charge per element of MergeSort's buffer. It is the size of a Lua
// value on 64-bit platforms, and is the same on all platforms so that replicas agree.
const elementBytes = 16

// MergeSort stably sorts a by less. It makes at most n*ceil(log2 n) comparisons whatever
// less returns, so an inconsistent comparator yields an arbitrary order but no error. If
// less or the Meter fails, MergeSort returns the error and leaves a in an unspecified
// order.
func MergeSort[T any](m Meter, a []T, less func(a, b T) (bool, error)) error {
	if len(a) < 2 {
		return nil
	}
	if err := m.Bytes(len(a) * elementBytes); err != nil {
		return err
	}
	src, dst := a, make([]T, len(a))
	for width := 1; width < len(a); width *= 2 {
		for lo := 0; lo < len(a); lo += 2 * width {
			mid, hi := min(lo+width, len(a)), min(lo+2*width, len(a))
			if err := m.Steps(hi - lo); err != nil {
				copy(a, src)
				return err
			}
			if err := merge(dst[lo:hi], src[lo:mid], src[mid:hi], less); err != nil {
				// Restore a from src: the interrupted merge may have left duplicates in
				// dst.
				copy(a, src)
				return err
			}
		}
		src, dst = dst, src
	}
	copy(a, src)
	return nil
}

// merge merges the sorted runs x and y into dst, preferring x on ties.
func merge[T any](dst, x, y []T, less func(a, b T) (bool, error)) error {
	for len(x) > 0 && len(y) > 0 {
		yFirst, err := less(y[0], x[0])
		if err != nil {
			return err
		}
		if yFirst {
			dst[0], y = y[0], y[1:]
		} else {
			dst[0], x = x[0], x[1:]
		}
		dst = dst[1:]
	}
	copy(dst[copy(dst, x):], y)
	return nil
}
