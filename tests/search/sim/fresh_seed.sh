#!/bin/sh
# Runs a simulator from a random seed, or from CONURE_TEST_SEED, so that each night covers other runs.
#
# usage: fresh_seed.sh SIMULATOR [ARGUMENT...]
set -eu
seed=${CONURE_TEST_SEED:-$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')}
echo "replay: $* --seed $seed"
exec "$@" --seed "$seed"
