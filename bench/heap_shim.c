/* Preloaded into an agent (LD_PRELOAD): counts its heap allocations and its copies by memcpy() and memmove(). The file $HEAP_SHIM
 * holds three 64-bit totals: allocations, copies, and bytes copied. Copies that the compiler inlines are not seen. Needs glibc. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* NOLINTBEGIN(bugprone-reserved-identifier): glibc's own entry points */
void* __libc_malloc(size_t size);
void* __libc_calloc(size_t count, size_t size);
void* __libc_realloc(void* memory, size_t size);
/* NOLINTEND(bugprone-reserved-identifier) */

enum { kAllocations, kCopies, kCopiedBytes, kCounters };

static _Atomic uint64_t before_start[kCounters];
static _Atomic uint64_t* totals = before_start;

__attribute__((constructor)) static void map_totals(void) {
  const char* path = getenv("HEAP_SHIM");
  const int file = path == NULL ? -1 : open(path, O_RDWR);
  void* mapped = mmap(NULL, sizeof before_start, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) abort();
  close(file);
  totals = mapped;
}

static void add(int counter, uint64_t amount) {
  atomic_fetch_add_explicit(&totals[counter], amount, memory_order_relaxed);
}

void* malloc(size_t size) {
  add(kAllocations, 1);
  return __libc_malloc(size);
}

void* calloc(size_t count, size_t size) {
  add(kAllocations, 1);
  return __libc_calloc(count, size);
}

void* realloc(void* memory, size_t size) {
  add(kAllocations, 1);
  return __libc_realloc(memory, size);
}

void* memmove(void* to, const void* from, size_t size) {
  typedef void* (*Move)(void*, const void*, size_t);
  static _Atomic(Move) real;
  if (real == NULL) real = (Move)dlsym(RTLD_NEXT, "memmove");
  add(kCopies, 1);
  add(kCopiedBytes, size);
  return real(to, from, size);
}

void* memcpy(void* to, const void* from, size_t size) { return memmove(to, from, size); }
