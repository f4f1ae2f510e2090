# make console        Run the quick tests of the console in Chromium. CONSOLE_TESTS=word selects among all tests.
# make console-long   Run all tests of the console, including those with a million keys and 10,000 consumers.
# make console-screenshots  Save a picture of every view of the console into build/screenshots/.
# make console-readme  Save the picture of a sick fleet that the README shows.
.PHONY: console console-long console-screenshots console-readme
console: all node-library node-tools
	@tests/console/run $(CONSOLE_TESTS)

console-long: all node-library node-tools
	@tests/console/run --long $(CONSOLE_TESTS)

console-screenshots: all node-library node-tools
	@tests/console/run --screenshots build/screenshots $(CONSOLE_TESTS)

console-readme: all node-library node-tools
	@CONSOLE_PICTURES=build/screenshots tests/console/run a_sick_fleet
	cp build/screenshots/machines-desktop-light.png docs/machines.png
