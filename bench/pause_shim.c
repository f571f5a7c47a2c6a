/* Preloaded into an agent (LD_PRELOAD): no rest ends in an odd tenth of a second of CLOCK_MONOTONIC. What rests between
 * small steps, as all work for a snapshot does, then goes on in the even tenths only. */
#include <time.h>

int nanosleep(const struct timespec* wanted, struct timespec* left) {
  const long tenth = 100000000;
  struct timespec now;
  clock_nanosleep(CLOCK_MONOTONIC, 0, wanted, left);
  clock_gettime(CLOCK_MONOTONIC, &now);
  const struct timespec pause = {0, tenth - now.tv_nsec % tenth};
  if (now.tv_nsec / tenth % 2 == 1) clock_nanosleep(CLOCK_MONOTONIC, 0, &pause, NULL);
  return 0;
}
