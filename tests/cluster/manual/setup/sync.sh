# shellcheck shell=bash
changeagent put 'listen = 8080' --key app/app.conf
changeagent put on --key flags/dark
