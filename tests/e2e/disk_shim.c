/* A disk that misbehaves, preloaded into an agent (LD_PRELOAD). What it does stands in the file that DISK_SHIM names, and
 * is read anew at each call: "sync-fails", "sync-lies", "sync-hangs" (for a second and a half), "short-writes", "full". */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

static int told(const char* what) {
  char text[64] = {0};
  const char* path = getenv("DISK_SHIM");
  const int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  const ssize_t size = read(fd, text, sizeof text - 1);
  close(fd);
  return size > 0 && strstr(text, what) != NULL;
}

static int sync_as_told(const char* name, int fd) {
  if (told("sync-fails")) return errno = EIO, -1;
  if (told("sync-hangs")) usleep(1500000);
  if (told("sync-lies")) return 0;
  int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, name);
  return real(fd);
}

int fsync(int fd) { return sync_as_told("fsync", fd); }
int fdatasync(int fd) { return sync_as_told("fdatasync", fd); }

ssize_t pwrite(int fd, const void* bytes, size_t size, off_t offset) {
  ssize_t (*real)(int, const void*, size_t, off_t) =
      (ssize_t(*)(int, const void*, size_t, off_t))dlsym(RTLD_NEXT, "pwrite");
  if (told("full")) return errno = ENOSPC, -1;
  return real(fd, bytes, size > 1 && told("short-writes") ? size / 2 : size, offset);
}
ssize_t pwrite64(int fd, const void* bytes, size_t size, off_t offset) { return pwrite(fd, bytes, size, offset); }
