"""The names of both tenants. Those of B resemble those of A, and sort directly before and after them."""
A_READ, A_WRITE = ["south/*", "common"], ["south/*"]
A_READ_KEYS, A_WRITE_KEYS = ["flags/", "south/deep/"], ["flags/"]
A_RELEASE_KEYS, A_RELEASE = [".release/flags/"], "0123456789abcdef"
A_TAGS = ["south/a", "south/b", "south/deep/c"]
A_TERMS = A_TAGS + ["south/*", "south/deep/*", "south/unused", "common"]
A_KEYS = ["%s%d" % (path, number) for path in ("south/", "south/deep/", "flags/") for number in range(4)]
A_TRIMMED_KEY = "early"  # is written once, before the trim
A_PREFIXES = ["south/", "south/deep/", "south/1", "south/none/", "flags/", "flags/1"]
A_CONSUMERS = ["south", "south.1", "south.2"]

SECRET = "SECRET"  # is part of what only B has
B_PATHS = ["north/", "south.b/", "south0/", "southern/", "common/", "west/", "flags.b/", "flags0/"]
B_TERMS = [path + "*" for path in B_PATHS] + ["south"]
# B uses these as tags and as keys.
B_NAMES = ["%s%s-%02d" % (path, SECRET, number) for path in B_PATHS for number in range(3)] + ["south"]
B_CLIENTS = ["north", "southern"]
B_GUEST = SECRET + "-writer"  # a client that writes one of A's keys
B_LABELS = ["%s.%s-%d" % (client, SECRET, number) for client in B_CLIENTS for number in range(3)]  # rows of tables
