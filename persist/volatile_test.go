package persist

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestVolatileFilesBehaveLikeOthers(t *testing.T) {
	var files [2]File
	for i, fs := range []FS{NewMemFS(), NewVolatileFS()} {
		err := fs.MkdirAll("d")
		if err == nil {
			files[i], err = fs.Create("d/f")
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	r := rand.New(rand.NewPCG(1, 2))
	for step := range 500 {
		op, off, n := r.IntN(4), r.Int64N(12)*volatileBlockBytes/3+r.Int64N(2), 1+r.IntN(2*volatileBlockBytes)
		var got [2][]byte
		var errs [2]error
		var sizes [2]int64
		for i, f := range files {
			p := bytes.Repeat([]byte{byte(step)}, n)
			switch op {
			case 0:
				_, errs[i] = f.WriteAt(p, off)
			case 1:
				errs[i] = f.Truncate(off)
			default:
				var read int
				read, errs[i] = f.ReadAt(p, off)
				got[i] = p[:read]
			}
			sizes[i], _ = f.Size()
		}
		if !bytes.Equal(got[0], got[1]) || errs[0] != errs[1] || sizes[0] != sizes[1] {
			t.Fatalf("step %d, operation %d of %d bytes at %d: errors %v, sizes %v", step, op, n, off, errs, sizes)
		}
	}
}
