# shellcheck shell=bash
echo '{"header":{"revision":2},"kvs":[{"key":"YQ==","mod_revision":2,"value":"Yg=="}],"count":1}' >export.json
