#!/bin/sh
# Answers each message in capitals: sessionctl -p PROFILE bot run --exec examples/shout.sh
# The message arrives as one line of JSON. A real bot should parse it with jq.
sed 's/.*"text":"\(\([^"\\]\|\\.\)*\)".*/\1/' | tr '[:lower:]' '[:upper:]'
