module puppet

go 1.19

require keyspan.test/keyspan v0.0.0

replace keyspan.test/keyspan => ./keyspan-go
