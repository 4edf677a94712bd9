// Package all registers every built-in function. Packages that bind or decode plans import it.
package all
