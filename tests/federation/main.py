"""The entry point of tests/federation/run."""

import sys

import harness
import sites
import topologies

if __name__ == "__main__":
    sys.exit(harness.main({**sites.SCENARIOS, **topologies.SCENARIOS}))
