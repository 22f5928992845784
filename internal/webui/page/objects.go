package page

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/builtin"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
)

// objectsPerPage limits the names in one response. A cluster may have many instances.
const objectsPerPage = 100

// An objectCache caches the objects that the user may see.
type objectCache struct {
	mu    sync.Mutex
	known *client.Description
	index uint64 // log index at which known was last current
	since uint64 // like index, but 0 if all objects must be read again
}

// forget makes the next request read all objects again.
func (k *objectCache) forget() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.since = 0
}

// goBack is like forget, and also accepts objects from a lower index.
func (k *objectCache) goBack() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.index = 0
	k.since = 0
}

// current returns the objects. It reads from the connected node, so that it works without a
// quorum. If that node lags, the objects that are already known stand.
func (k *objectCache) current(ctx context.Context, c *client.Client) (*client.Description, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	d, index, err := c.DescribeSince(ctx, client.Stale, k.since)
	if err != nil {
		return nil, err
	}
	if index < k.index {
		return k.known, nil
	}
	k.known = cmp.Or(d, k.known)
	k.index = index
	k.since = index
	return k.known, nil
}

// object returns an object, and the description that has it.
func (k *objectCache) object(ctx context.Context, c *client.Client, name string) (*client.Description, command.Object, error) {
	d, err := k.current(ctx, c)
	if err != nil {
		return nil, command.Object{}, err
	}
	o, err := catalog.FindObjectAs("", d, name)
	return d, o, err
}

// builtInName returns the name of the built-in object that o is, or is an instance of, or else "".
func builtInName(o command.Object) string {
	return builtin.Recognize(cmp.Or(o.Prototype, o.Name), func(name string) bool { return hasMethod(o, name) }).Name
}

// objectTraits decide what the page offers for an object.
type objectTraits struct {
	BuiltIn string   `json:"builtIn"` // see builtInName
	Views   []string `json:"views"`   // see viewsOf
}

func (c *Console) about(ctx context.Context, name string) (objectTraits, error) {
	_, o, err := c.catalog.object(ctx, c.client, name)
	if err != nil {
		return objectTraits{}, err
	}
	rights, err := c.rights(ctx)
	return objectTraits{builtInName(o), viewsOf(rights, o)}, err
}

// objectList is one page of the objects that match a search.
type objectList struct {
	Objects []listedObject `json:"objects"`
	Skip    int            `json:"skip"`    // matches on earlier pages
	PerPage int            `json:"perPage"` // matches on a full page
	Matches int            `json:"matches"`
}

type listedObject struct {
	Name      string   `json:"name"`
	Prototype string   `json:"prototype,omitempty"`
	Views     []string `json:"views"` // see viewsOf
}

// objects lists the objects whose name or prototype contains text, ignoring case. An object
// with exactly that name comes first.
func (c *Console) objects(ctx context.Context, text string, skip int) (objectList, error) {
	d, err := c.catalog.current(ctx, c.client)
	if err != nil {
		return objectList{}, err
	}
	rights, err := c.rights(ctx)
	if err != nil {
		return objectList{}, err
	}
	text = strings.ToLower(strings.TrimSpace(text))
	var matches []*command.Object
	for i := range d.Objects {
		o := &d.Objects[i]
		switch name := strings.ToLower(o.Name); {
		case name == text:
			matches = slices.Insert(matches, 0, o)
		case strings.Contains(name, text) || strings.Contains(strings.ToLower(o.Prototype), text):
			matches = append(matches, o)
		}
	}
	lastPage := max(len(matches)-1, 0) / objectsPerPage * objectsPerPage
	skip = min(max(skip, 0), lastPage) // objects may have been dropped
	listed := []listedObject{}
	for _, o := range matches[skip:min(skip+objectsPerPage, len(matches))] {
		listed = append(listed, listedObject{o.Name, o.Prototype, viewsOf(rights, *o)})
	}
	return objectList{listed, skip, objectsPerPage, len(matches)}, nil
}

// script is the source of an object.
type script struct {
	Name   string `json:"name"`
	Source string `json:"source"`
}

func (k *objectCache) source(ctx context.Context, c *client.Client, object string) (script, error) {
	d, err := k.current(ctx, c)
	if err != nil {
		return script{}, err
	}
	s, err := deploy.ScriptOf(d, object)
	return script{s.Name, s.Source}, err
}
