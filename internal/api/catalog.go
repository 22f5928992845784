package api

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
	Old   bool // the node is too old to support the Catalog query

	mu    sync.Mutex
	found map[string]*command.Object // overrides the description; a nil entry means no such object
}

// QueryFunc executes a query.
type QueryFunc func(query []byte) (command.Result, error)

// ReadCatalog reads a catalog that includes the named objects, if they exist.
func ReadCatalog(query QueryFunc, names ...string) (*Catalog, error) {
	return new(Catalog).read(query, names)
}

// Update returns a catalog in which the scripts and the named object are up to date. It
// returns c itself unless the scripts have changed.
func (c *Catalog) Update(query QueryFunc, name string) (*Catalog, error) {
	if c.Old {
		return c.ReadAll(query)
	}
	return c.read(query, []string{name})
}

func (c *Catalog) read(query QueryFunc, names []string) (*Catalog, error) {
	r, err := query(command.AppendCatalogQuery(nil, command.CatalogQuery{Code: c.Code, Others: listedMax, Names: names}))
	if command.Unsupported(err) {
		return c.ReadAll(query)
	}
	if err != nil {
		return nil, err
	}
	got, err := command.DecodeCatalogResult(r.Values)
	if err != nil {
		return nil, err
	}
	if got.Code != c.Code {
		return &Catalog{CatalogResult: got, Index: r.Index}, nil
	}
	for _, name := range names {
		switch o, ok := got.Object(name); {
		case !ok:
			c.Remember(name, nil)
		case o.Script == "" || c.hasScript(o.Script):
			c.Remember(name, &o)
		default:
			return c.extend(query, names)
		}
	}
	return c, nil
}

func (c *Catalog) hasScript(name string) bool {
	return slices.ContainsFunc(c.Scripts, func(s command.Script) bool { return s.Name == name })
}

// extend reads a new catalog that contains both c's scripts and the named objects' scripts.
// Both must be requested, because a user with limited permissions receives only the scripts
// of the objects in the response.
func (c *Catalog) extend(query QueryFunc, names []string) (*Catalog, error) {
	next, err := ReadCatalog(query, names...)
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

// ReadAll reads the full description, using a query that every release supports.
func (c *Catalog) ReadAll(query QueryFunc) (*Catalog, error) {
	ask := command.AppendDescribe(nil)
	if c.Old && c.Index > 0 {
		ask = command.AppendDescribeSince(nil, c.Index)
	}
	r, err := query(ask)
	if err != nil {
		return nil, err
	}
	if c.Old && len(r.Values) == 1 { // an empty result means that nothing has changed
		return c, nil
	}
	d, err := DecodeDescription(r)
	return &Catalog{CatalogResult: command.CatalogResult{Description: d}, Index: r.Index, Old: true}, err
}

// Remember caches an object. A nil o records that the object does not exist.
func (c *Catalog) Remember(name string, o *command.Object) {
	if _, listed := c.Description.Object(name); o == nil && !listed {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.found, name)
		return
	}
	if o != nil {
		if p, ok := c.Description.Object(o.Prototype); ok && p.Doc == o.Doc { // share the prototype's copies to save memory
			o.Methods, o.Doc = p.Methods, p.Doc
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.found == nil || len(c.found) >= rememberedMax {
		c.found = map[string]*command.Object{}
	}
	c.found[name] = o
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
