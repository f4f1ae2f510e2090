# shellcheck shell=bash
changeagent put on --key lamp/7
