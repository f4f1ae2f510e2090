changeagent put on --key lamp/7
