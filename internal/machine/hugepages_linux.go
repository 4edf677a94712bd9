package machine

/*
#cgo LDFLAGS: -Wl,--wrap=calloc
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

// Pebble gets its memtables from calloc and searches them at random. With small pages most steps of a search miss the TLB, and every few writes
// fault a new page in. The linker sends the program's calls of calloc here, and large blocks ask for transparent huge pages.
// The advice does nothing on a system that has them switched off.

enum { hugePageBytes = 2 << 20, advisedBytesMin = 2 * hugePageBytes };

void *__real_calloc(size_t count, size_t size);

void *__wrap_calloc(size_t count, size_t size) {
	void *block = __real_calloc(count, size);
	if (block && count * size >= advisedBytesMin) {
		uintptr_t mask = hugePageBytes - 1, from = ((uintptr_t)block + mask) & ~mask, to = ((uintptr_t)block + count * size) & ~mask;
		madvise((void *)from, to - from, MADV_HUGEPAGE);
	}
	return block;
}
*/
import "C"
