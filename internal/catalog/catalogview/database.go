package catalogview

import "github.com/kalamdb/kalamdb-go/internal/catalog"

// DatabaseOf is the database that a namespace belongs to, or would belong to if it existed; "" if there is none.
func (s *State) DatabaseOf(namespace string) string {
	database, _ := catalog.SplitSchema(catalog.FoldName(namespace))
	return s.Namespaces[database].Database
}
