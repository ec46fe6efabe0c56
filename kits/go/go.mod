module keyspan.test/keyspan

go 1.27
