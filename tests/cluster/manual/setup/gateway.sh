# shellcheck shell=bash
url=http://127.0.0.1:7680
changeagent-gateway &
eventually curl -fs "$url/ready?write=1"
