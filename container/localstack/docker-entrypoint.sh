#!/bin/sh
# The entry point of the image that replaces LocalStack. Testcontainers calls it by its path.
exec keyspan container localstack "$@"
