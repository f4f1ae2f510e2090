# shellcheck shell=bash
changeagent authority new ca
