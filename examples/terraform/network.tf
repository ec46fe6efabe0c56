data "aws_availability_zones" "available" {
  state = "available"
}

resource "aws_vpc" "this" {
  cidr_block = "10.42.0.0/16"
  tags       = { Name = var.name }
}

# A key store needs HSMs in two zones.
resource "aws_subnet" "private" {
  count             = 2
  vpc_id            = aws_vpc.this.id
  cidr_block        = cidrsubnet(aws_vpc.this.cidr_block, 8, count.index)
  availability_zone = data.aws_availability_zones.available.names[count.index]
}

# The cluster's own security group admits only its members. This admits the whole VPC.
resource "aws_vpc_security_group_ingress_rule" "clients" {
  security_group_id = aws_cloudhsm_v2_cluster.this.security_group_id
  cidr_ipv4         = aws_vpc.this.cidr_block
  ip_protocol       = "tcp"
  from_port         = 2223
  to_port           = 2225
}
