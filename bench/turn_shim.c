/* Preloaded into an agent (LD_PRELOAD): records the longest turn of its main loop, which is the time between two calls of
 * epoll_wait() during which it sees no socket and no timer. The file $TURN_SHIM holds two 64-bit numbers of nanoseconds:
 * the longest elapsed time and the longest CPU time. Writing zeros to it starts a new measurement. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

static const clockid_t clocks[2] = {CLOCK_MONOTONIC, CLOCK_THREAD_CPUTIME_ID};
static volatile int64_t* longest;
static __thread int64_t began[2];

__attribute__((constructor)) static void map_results(void) {
  const char* path = getenv("TURN_SHIM");
  const int file = path == NULL ? -1 : open(path, O_RDWR);
  longest = mmap(NULL, sizeof began, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (longest == MAP_FAILED) abort();
  close(file);
}

static int64_t now(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec * INT64_C(1000000000) + time.tv_nsec;
}

/* Serving loops are named "loop-N". */
static int is_main_loop(void) {
  char name[16] = "";
  prctl(PR_GET_NAME, name);
  return strncmp(name, "loop-", 5) != 0;
}

int epoll_wait(int epoll, struct epoll_event* events, int count, int timeout) {
  for (int i = 0; i < 2 && began[0] != 0; ++i) {
    const int64_t turn = now(clocks[i]) - began[i];
    if (turn > longest[i] && is_main_loop()) longest[i] = turn;
  }
  const int ready = epoll_pwait(epoll, events, count, timeout, NULL);
  for (int i = 0; i < 2; ++i) began[i] = now(clocks[i]);
  return ready;
}
