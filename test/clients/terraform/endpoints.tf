# VPC endpoints, and an external key store behind an endpoint service.
data "aws_vpc_endpoint_service" "s3" {
  service      = "s3"
  service_type = "Gateway"
}

resource "aws_vpc_endpoint" "s3" {
  vpc_id       = aws_vpc.main.id
  service_name = data.aws_vpc_endpoint_service.s3.service_name
  tags         = { Generation = var.generation }
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = "*", Action = "s3:*", Resource = "arn:aws:s3:::g${var.generation}" }]
  })
}

resource "aws_vpc_endpoint_route_table_association" "s3" {
  vpc_endpoint_id = aws_vpc_endpoint.s3.id
  route_table_id  = aws_route_table.public.id
}

data "aws_prefix_list" "s3" { prefix_list_id = aws_vpc_endpoint.s3.prefix_list_id }

resource "aws_vpc_security_group_egress_rule" "to_s3" {
  security_group_id = aws_security_group.servers.id
  prefix_list_id    = data.aws_prefix_list.s3.id
  ip_protocol       = "-1"
}

data "aws_vpc_endpoint_service" "kms" { service = "kms" }

resource "aws_vpc_endpoint" "kms" {
  vpc_id              = aws_vpc.main.id
  service_name        = data.aws_vpc_endpoint_service.kms.service_name
  vpc_endpoint_type   = "Interface"
  subnet_ids          = [aws_subnet.public.id]
  security_group_ids  = [var.generation == 1 ? aws_security_group.servers.id : aws_security_group.clients.id]
  private_dns_enabled = var.generation == 2
}

data "aws_vpc_endpoint" "kms" { id = aws_vpc_endpoint.kms.id }

locals { load_balancers = "arn:aws:elasticloadbalancing:${aws_vpc.main.region}:${aws_vpc.main.owner_id}:loadbalancer" }

resource "aws_vpc_endpoint_service" "xks" {
  acceptance_required        = false
  private_dns_name           = "xks.example.com"
  network_load_balancer_arns = ["${local.load_balancers}/net/xks-${var.generation}/0123456789abcdef"]
}

resource "aws_vpc_endpoint_service_allowed_principal" "kms" {
  vpc_endpoint_service_id = aws_vpc_endpoint_service.xks.id
  principal_arn           = "cks.kms.${aws_vpc.main.region}.amazonaws.com"
}

resource "aws_vpc_endpoint_service_private_dns_verification" "xks" {
  service_id = aws_vpc_endpoint_service_allowed_principal.kms.vpc_endpoint_service_id
}

resource "aws_kms_custom_key_store" "external" {
  custom_key_store_name               = "external"
  custom_key_store_type               = "EXTERNAL_KEY_STORE"
  xks_proxy_connectivity              = "VPC_ENDPOINT_SERVICE"
  xks_proxy_uri_endpoint              = "https://xks.example.com"
  xks_proxy_uri_path                  = "/kms/xks/v1"
  xks_proxy_vpc_endpoint_service_name = aws_vpc_endpoint_service.xks.service_name
  depends_on                          = [aws_vpc_endpoint_service_private_dns_verification.xks]

  xks_proxy_authentication_credential {
    access_key_id         = "ABCDEFGHIJKLMNOPQRST"
    raw_secret_access_key = base64sha256("only for tests")
  }
}
