package catalog

import (
	"slices"
	"sync"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

const (
	// listedMax limits the instances that a catalog prefetches for completion and hints.
	listedMax = 1000
	// rememberedMax limits the instances cached on demand. The cache is cleared when full.
	rememberedMax = 1 << 17
)

// A Catalog is a client's cache of a cluster's objects: all prototypes, and the instances
// that it has used. Its cost does not grow with the total number of instances. It is safe
// for concurrent use, and the zero value is an empty catalog.
type Catalog struct {
	command.CatalogResult // immutable
	// Index is the log index at which the catalog was read.
	Index uint64

	mu    sync.Mutex
	found map[string]*command.Object // overrides the description; a nil entry means no such object
	alike map[string]*command.Object // by prototype, if the user doesn't see it: one of its instances
}

// QueryFunc executes a query.
type QueryFunc func(query []byte) (command.Result, error)

// ReadCatalog reads a catalog that includes the named objects, if they exist.
func ReadCatalog(query QueryFunc, names ...string) (*Catalog, error) {
	return readCatalog(query, 0, names)
}

// Update returns a catalog in which the scripts and the named object are up to date. It
// returns c itself unless the scripts have changed.
func (c *Catalog) Update(query QueryFunc, name string) (*Catalog, error) {
	about, err := c.Lookup(query, name)
	if err != nil {
		return nil, err
	}
	if about == nil {
		return c.Extend(query, name)
	}
	if o, ok := about.Object(name); ok {
		c.Remember(name, &o)
	} else {
		c.Remember(name, nil)
	}
	return c, nil
}

// Lookup returns a description that has the named object, if that exists. It is cheap, and leaves c
// unchanged. It returns nil if c lacks the current scripts for the object; see Extend.
func (c *Catalog) Lookup(query QueryFunc, name string) (*command.Description, error) {
	if c.Code == 0 {
		return nil, nil
	}
	now, err := readCatalog(query, c.Code, []string{name})
	if err != nil || now.Code != c.Code {
		return nil, err
	}
	if o, ok := now.Object(name); ok && o.Script != "" && !c.hasScript(o.Script) {
		return nil, nil
	}
	return &now.Description, nil
}

// readCatalog reads a catalog. With a known Code, it has only the named objects.
func readCatalog(query QueryFunc, known uint64, names []string) (*Catalog, error) {
	r, err := query(command.AppendCatalogQuery(nil, command.CatalogQuery{Code: known, Others: listedMax, Names: names}))
	if err != nil {
		return nil, err
	}
	got, err := command.DecodeCatalogResult(r.Values)
	if err != nil {
		return nil, err
	}
	return &Catalog{CatalogResult: got, Index: r.Index}, nil
}

func (c *Catalog) hasScript(name string) bool {
	return slices.ContainsFunc(c.Scripts, func(s command.Script) bool { return s.Name == name })
}

// Extend reads a new catalog that includes the named object. Unless the scripts have changed, it keeps
// c's, because a user with limited permissions receives only the scripts of the objects in the response.
func (c *Catalog) Extend(query QueryFunc, name string) (*Catalog, error) {
	next, err := ReadCatalog(query, name)
	if err != nil || next.Code != c.Code {
		return next, err
	}
	for _, s := range c.Scripts {
		if !next.hasScript(s.Name) {
			next.Scripts = append(next.Scripts, s)
		}
	}
	return next, nil
}

// Remember caches an object. A nil o records that the object does not exist.
func (c *Catalog) Remember(name string, o *command.Object) {
	if _, listed := c.Description.Object(name); o == nil && !listed {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.found, name)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if o != nil && o.Prototype != "" {
		c.share(o)
	}
	if c.found == nil || len(c.found) >= rememberedMax {
		c.found = map[string]*command.Object{}
	}
	c.found[name] = o
}

// share makes an instance use the same copy of its methods as its prototype, or else as the first
// of its instances. The caller holds mu.
func (c *Catalog) share(o *command.Object) {
	like := c.alike[o.Prototype]
	if prototype, ok := c.Description.Object(o.Prototype); ok {
		like = &prototype
	}
	if like == nil {
		if c.alike == nil {
			c.alike = map[string]*command.Object{}
		}
		c.alike[o.Prototype] = o
	} else if like.Doc == o.Doc {
		o.Methods, o.Doc = like.Methods, like.Doc
	}
}

// Object returns the cached object with the given name.
func (c *Catalog) Object(name string) (command.Object, bool) {
	c.mu.Lock()
	o, ok := c.found[name]
	c.mu.Unlock()
	switch {
	case !ok:
		return c.Description.Object(name)
	case o == nil:
		return command.Object{}, false
	}
	return *o, true
}

// About returns a description in which FindObjectAs or FindMethod can look up the object.
func (c *Catalog) About(name string) *command.Description {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch o, ok := c.found[name]; {
	case !ok:
		return &c.Description
	case o == nil:
		return &command.Description{Scripts: c.Scripts}
	default:
		return &command.Description{Objects: []command.Object{*o}, Scripts: c.Scripts}
	}
}

// DecodeDescription decodes the result of a Describe query.
func DecodeDescription(r command.Result) (command.Description, error) {
	d := codec.NewDecoder(r.Values)
	if err := d.FixedArray(1); err != nil {
		return command.Description{}, err
	}
	return command.DecodeDescription(&d)
}

// ReadFullCatalog is like ReadCatalog, but includes every object.
func ReadFullCatalog(query QueryFunc) (*Catalog, error) {
	r, err := query(command.AppendDescribe(nil))
	if err != nil {
		return nil, err
	}
	d, err := DecodeDescription(r)
	return &Catalog{Description: d, Index: r.Index}, err
}
