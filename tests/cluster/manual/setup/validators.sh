# shellcheck shell=bash
# Starts the first program of the page.
awk '/^```/ && inside { exit } inside; /^```python/ { inside = 1 }' "$ROOT/docs/validators.md" >validator.py
python3 validator.py &
eventually curl -s -d '{"changes":[]}' http://127.0.0.1:9000/
