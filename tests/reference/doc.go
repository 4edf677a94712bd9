// Package referencetest generates the pages in docs/reference and tests that they are true.
//
// Each page has a handwritten introduction, then a marker comment, then generated text. `make reference` rewrites the
// generated text, and TestGenerated fails while a page is stale. The sources are:
//
//	http.md            services/gateway/internal/openapi/openapi.yaml
//	websocket.md       services/gateway/internal/ws/messages.yaml
//	grpc.md            the comments in proto/kalam/v1/kalam.proto
//	settings.md        the struct tags and defaults of each program's settings
//	errors.md          the codes in internal/dberr, each protocol's mapping of them, and errors.yaml
//	metrics.md         the metrics that a running server registers
//	system-tables.md   the catalog of a running server, and system-tables.yaml
//	functions.md       pg_proc of a running server, and the operators in internal/sql/builtin
//
// The other tests compare the two API descriptions with the code and with the traffic of a real server.
package referencetest
