# make console        the quick tests of the console in Chromium; CONSOLE_TESTS=word selects among all
# make console-long   all its tests, with a time limit on the verdict, a million keys and 10,000 consumers
# make console-screenshots    every view at two widths, light and dark, into build/screenshots/
.PHONY: console console-long console-screenshots
console: all node-library node-tools
	@tests/console/run $(CONSOLE_TESTS)

console-long: all node-library node-tools
	@tests/console/run --long $(CONSOLE_TESTS)

console-screenshots: all node-library node-tools
	@tests/console/run --screenshots build/screenshots $(CONSOLE_TESTS)
