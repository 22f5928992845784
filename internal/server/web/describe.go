package web

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/api"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// describedMax bounds the descriptions that an account caches; then it starts over.
const describedMax = 1 << 17

// deployed is what an account knows under one set of scripts.
type deployed struct {
	catalog    *api.Catalog
	signatures *signature.Signatures
	described  map[string]*description // of objects that exist; guarded by account.mu
}

// description is what is known of one object. It is replaced when that changes.
type description struct {
	*command.Description // has the object, if it exists
	object               command.Object
	signatures           *signature.Signatures
	confirmed            atomic.Uint64 // highest index at which it is known to be current
}

// signature is that of a method of the object. Instances share it.
func (d *description) signature(m command.Method) signature.Signature {
	return d.signatures.Of(cmp.Or(d.object.Prototype, d.object.Name), m)
}

// describe returns the description of an object. fresh: as of now, not as of the last time
// that somebody asked. ctx ends with the time of the request.
func (a *account) describe(ctx context.Context, o *options, object string, fresh bool) (*description, error) {
	a.mu.Lock()
	known := a.deployed
	if known != nil && !fresh {
		defer a.mu.Unlock()
		if d := known.described[object]; d != nil {
			return d, nil
		}
		if _, listed := known.catalog.Object(object); !listed { // the caller tries again, so spare it the search for a suggestion
			return &description{Description: new(command.Description), signatures: known.signatures}, nil
		}
		return known.describe(object), nil
	}
	a.mu.Unlock()
	if known == nil {
		known = &deployed{catalog: new(api.Catalog)}
	}
	var index uint64
	catalog, err := known.catalog.Update(func(query []byte) (client.Result, error) {
		res, err := a.client.Exec(ctx, client.OpQuery, o.mode, query)
		index = res.Index
		return res, err
	}, object)
	if err != nil {
		return nil, err
	}
	if catalog != known.catalog {
		known = &deployed{catalog: catalog, signatures: signature.Read(&catalog.Description)}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.deployed == nil || catalog.Index >= a.deployed.catalog.Index {
		a.deployed = known
	}
	d := known.describe(object)
	d.confirm(index)
	return d, nil
}

// describe returns the cached description of an object, unless the catalog has learned that
// it was dropped or has another prototype.
func (k *deployed) describe(name string) *description {
	about := k.catalog.About(name)
	object, exists := about.Object(name)
	if d := k.described[name]; d != nil && exists && d.object.Prototype == object.Prototype {
		return d
	}
	d := &description{Description: about, object: object, signatures: k.signatures}
	if k.described == nil || len(k.described) >= describedMax {
		k.described = map[string]*description{}
	}
	if k.described[name] = d; !exists {
		delete(k.described, name)
	}
	return d
}
