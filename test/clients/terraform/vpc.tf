# The network that terraform-aws-modules/vpc and public CloudHSM configurations put around a cluster.
data "aws_availability_zones" "all" {
  filter {
    name   = "opt-in-status"
    values = ["opt-in-not-required"]
  }
}

data "aws_availability_zone" "first" { name = data.aws_availability_zones.all.names[0] }

resource "aws_vpc" "main" {
  cidr_block           = "10.42.0.0/16"
  enable_dns_hostnames = var.generation == 2
  tags                 = { Name = "<main & ${var.generation}>" }
}

resource "aws_vpc_ipv4_cidr_block_association" "more" {
  vpc_id     = aws_vpc.main.id
  cidr_block = "10.43.0.0/16"
}

resource "aws_subnet" "public" {
  vpc_id                  = aws_vpc.main.id
  cidr_block              = "10.42.0.0/24"
  availability_zone_id    = data.aws_availability_zone.first.zone_id
  map_public_ip_on_launch = var.generation == 1
}

resource "aws_subnet" "private" {
  vpc_id     = aws_vpc_ipv4_cidr_block_association.more.vpc_id
  cidr_block = "10.43.0.0/24"
  tags       = { Tier = "private" }
}

resource "aws_ec2_tag" "public" {
  resource_id = aws_vpc.main.default_route_table_id
  key         = "Generation"
  value       = var.generation
}

resource "aws_internet_gateway" "main" { vpc_id = aws_vpc.main.id }

resource "aws_eip" "nat" {
  domain     = "vpc"
  depends_on = [aws_internet_gateway.main]
}

resource "aws_nat_gateway" "main" {
  allocation_id = aws_eip.nat.id
  subnet_id     = aws_subnet.public.id
}

resource "aws_default_route_table" "main" {
  default_route_table_id = aws_vpc.main.default_route_table_id
  lifecycle { ignore_changes = [tags, tags_all] }
}

resource "aws_route_table" "public" {
  vpc_id = aws_vpc.main.id

  route {
    cidr_block = "0.0.0.0/0"
    gateway_id = aws_internet_gateway.main.id
  }

  route {
    ipv6_cidr_block = "::/0"
    gateway_id      = aws_internet_gateway.main.id
  }
}

resource "aws_route_table" "private" { vpc_id = aws_vpc.main.id }

resource "aws_route" "out" {
  route_table_id         = aws_route_table.private.id
  destination_cidr_block = "0.0.0.0/0"
  nat_gateway_id         = aws_nat_gateway.main.id
}

resource "aws_route_table_association" "private" {
  subnet_id      = aws_subnet.private.id
  route_table_id = var.generation == 1 ? aws_route_table.private.id : aws_route_table.public.id
}

resource "aws_default_network_acl" "main" {
  default_network_acl_id = aws_vpc.main.default_network_acl_id
  lifecycle { ignore_changes = [subnet_ids] }

  ingress {
    rule_no    = 100
    action     = "allow"
    protocol   = "-1"
    from_port  = 0
    to_port    = 0
    cidr_block = "0.0.0.0/0"
  }

  ingress {
    rule_no         = 101
    action          = "allow"
    protocol        = "-1"
    from_port       = 0
    to_port         = 0
    ipv6_cidr_block = "::/0"
  }
}

resource "aws_network_acl" "private" {
  vpc_id     = aws_vpc.main.id
  subnet_ids = [aws_subnet.private.id]
}

resource "aws_network_acl_rule" "hsm" {
  network_acl_id = aws_network_acl.private.id
  rule_number    = 100
  rule_action    = "allow"
  protocol       = "tcp"
  from_port      = 2223
  to_port        = 2225
  cidr_block     = aws_vpc.main.cidr_block
}

resource "aws_default_security_group" "main" { vpc_id = aws_vpc.main.id }

resource "aws_security_group" "clients" {
  vpc_id = aws_vpc.main.id

  ingress {
    description = "generation ${var.generation}"
    protocol    = "tcp"
    from_port   = 22
    to_port     = 22
    cidr_blocks = ["10.42.0.0/16", "10.43.0.0/16"]
    self        = true
  }

  egress {
    protocol         = "-1"
    from_port        = 0
    to_port          = 0
    cidr_blocks      = ["0.0.0.0/0"]
    ipv6_cidr_blocks = ["::/0"]
  }
}

resource "aws_security_group" "servers" {
  name   = "servers"
  vpc_id = aws_vpc.main.id
}

resource "aws_security_group_rule" "from_clients" {
  type                     = "ingress"
  description              = "generation ${var.generation}"
  security_group_id        = aws_security_group.servers.id
  source_security_group_id = aws_security_group.clients.id
  protocol                 = "tcp"
  from_port                = 2223
  to_port                  = 2225
}

resource "aws_vpc_security_group_ingress_rule" "ping" {
  security_group_id = aws_security_group.servers.id
  cidr_ipv4         = "10.42.${var.generation}.0/24"
  ip_protocol       = "icmp"
  from_port         = 8
  to_port           = -1
  tags              = { Name = "ping" }
}

resource "aws_vpc_security_group_egress_rule" "to_clients" {
  security_group_id            = aws_security_group.servers.id
  referenced_security_group_id = aws_security_group.clients.id
  ip_protocol                  = "-1"
}

resource "aws_network_interface" "client" {
  subnet_id       = aws_subnet.private.id
  private_ips     = ["10.43.0.10"]
  description     = "generation ${var.generation}"
  security_groups = [aws_security_group.clients.id]
}

data "aws_vpc" "main" { id = aws_vpc_ipv4_cidr_block_association.more.vpc_id }

data "aws_vpcs" "all" { depends_on = [aws_vpc.main] }

data "aws_subnets" "private" { tags = aws_subnet.private.tags_all }

data "aws_subnet" "private" { id = one(data.aws_subnets.private.ids) }

data "aws_security_group" "servers" {
  name   = aws_security_group.servers.name
  vpc_id = aws_security_group.servers.vpc_id
}

data "aws_security_groups" "all" { depends_on = [aws_security_group.servers, aws_security_group.clients] }

data "aws_network_interfaces" "private" {
  filter {
    name   = "subnet-id"
    values = [aws_network_interface.client.subnet_id]
  }
}

data "aws_network_interface" "client" { id = one(data.aws_network_interfaces.private.ids) }

output "network" {
  value = {
    vpcs      = length(data.aws_vpcs.all.ids)
    groups    = length(data.aws_security_groups.all.ids)
    hostnames = aws_vpc.main.enable_dns_hostnames
    blocks    = length(data.aws_vpc.main.cidr_block_associations)
    subnet    = data.aws_subnet.private.cidr_block
    group     = data.aws_security_group.servers.id == aws_security_group.servers.id
    address   = data.aws_network_interface.client.private_ip
  }
}

resource "aws_kms_key" "logs" {
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Effect = "Allow", Principal = { AWS = local.root }, Action = "kms:*", Resource = "*" },
      {
        Effect    = "Allow"
        Principal = { Service = "logs.us-west-2.amazonaws.com" }
        Action    = "kms:*"
        Resource  = "*"
      },
    ]
  })
}

resource "aws_cloudwatch_log_group" "hsms" {
  name              = "/aws/cloudhsm/example"
  retention_in_days = var.generation == 1 ? 365 : 0
  kms_key_id        = var.generation == 1 ? aws_kms_key.logs.arn : null
  tags              = { "generation-${var.generation}" = "yes" }
}
