#!/bin/sh
# Compiler launcher that removes a precompiled header before it is rebuilt. ccache computes another key while the old file
# exists, so an incremental build and a fresh one would share no objects.
previous=
for word; do
  case "$previous $word" in "-o "*.gch) rm -f "$word" ;; esac
  previous=$word
done
exec "$@"
