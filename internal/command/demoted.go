package command

import "github.com/syncsh/syncsh/internal/codec"

// A Demoted command records that the autopilot demoted a voter because the voter was down,
// or it clears such a record. It is encoded as [14, member id, 1 or 0]. Only a leader
// proposes it: DecodeHead rejects this kind, so clients cannot send it.
const Demoted Kind = 14

func AppendDemoted(b []byte, member uint64, demoted bool) []byte {
	flag := uint64(0)
	if demoted {
		flag = 1
	}
	return codec.AppendUints(codec.AppendArrayLen(b, 3), uint64(Demoted), member, flag)
}

// DecodeDemoted returns the fields of a Demoted command. ok is false for any other command.
func DecodeDemoted(cmd []byte) (member uint64, demoted, ok bool) {
	r := codec.NewReader(cmd)
	r.Array(3)
	r.UintIn("kind", uint64(Demoted), uint64(Demoted))
	member, demoted = r.Uint(), r.UintIn("flag", 0, 1) == 1
	return member, demoted, r.End() == nil
}
