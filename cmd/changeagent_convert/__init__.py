"""The modules of changeagent-convert."""
