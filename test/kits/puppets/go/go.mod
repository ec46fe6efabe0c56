module puppet

go 1.27

require keyspan.test/keyspan v0.0.0

replace keyspan.test/keyspan => ./keyspan-go
