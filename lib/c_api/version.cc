#include <discovery/version.h>
