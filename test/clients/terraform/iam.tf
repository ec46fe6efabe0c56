locals {
  identity_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Action   = local.first ? ["kms:Decrypt"] : ["kms:Decrypt", "kms:Encrypt"]
      Resource = "*"
    }]
  })
  managed_policy = "arn:aws:iam::aws:policy/${local.first ? "IAMReadOnlyAccess" : "AWSCloudHSMReadOnlyAccess"}"
}

resource "aws_iam_role" "app" {
  name                  = "app"
  path                  = "/team/"
  description           = "generation ${var.generation}"
  max_session_duration  = 3600 * var.generation
  permissions_boundary  = local.first ? aws_iam_policy.use.arn : null
  force_detach_policies = true
  tags                  = local.tags
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Sid       = "Generation${var.generation}"
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { AWS = local.root }
    }]
  })
}

resource "aws_iam_user" "deploy" {
  name                 = "deploy"
  permissions_boundary = local.first ? null : aws_iam_policy.use.arn
  tags                 = local.tags
}

resource "aws_iam_user" "renamed" {
  name          = "user-${var.generation}"
  path          = "/generation-${var.generation}/"
  force_destroy = true
}

resource "aws_iam_access_key" "deploy" {
  user   = aws_iam_user.deploy.name
  status = local.first ? "Active" : "Inactive"
}

resource "aws_iam_policy" "use" {
  name   = "use"
  policy = local.identity_policy
  tags   = local.tags
}

resource "aws_iam_role_policy" "app" {
  role   = aws_iam_role.app.name
  policy = local.identity_policy
}

resource "aws_iam_user_policy" "deploy" {
  user   = aws_iam_user.deploy.name
  policy = local.identity_policy
}

resource "aws_iam_role_policy_attachment" "app" {
  role       = aws_iam_role.app.name
  policy_arn = local.managed_policy
}

resource "aws_iam_user_policy_attachment" "deploy" {
  user       = aws_iam_user.deploy.name
  policy_arn = local.managed_policy
}

resource "aws_iam_policy_attachment" "use" {
  name       = "use"
  policy_arn = aws_iam_policy.use.arn
  roles      = [aws_iam_role.app.name]
  groups     = [aws_iam_group.admins.name]
  users      = local.first ? [] : [aws_iam_user.deploy.name]
}

resource "aws_iam_instance_profile" "app" {
  name = "app"
  role = aws_iam_role.app.name
  tags = local.tags
}

resource "aws_iam_group" "admins" {
  name = "hsm-admins"
}

resource "aws_iam_group" "auditors" {
  name = "auditors"
}

resource "aws_iam_group" "renamed" {
  name = "group-${var.generation}"
  path = "/generation-${var.generation}/"
}

resource "aws_iam_group_membership" "admins" {
  name  = "admins"
  group = aws_iam_group.admins.name
  users = local.first ? [] : [aws_iam_user.deploy.name]
}

resource "aws_iam_user_group_membership" "deploy" {
  user   = aws_iam_user.deploy.name
  groups = [aws_iam_group.auditors.name]
}

resource "aws_iam_group_policy" "admins" {
  group  = aws_iam_group.admins.name
  policy = local.identity_policy
}

data "aws_iam_policy" "managed" {
  name = local.first ? "AmazonSSMManagedInstanceCore" : "AWSLambdaVPCAccessExecutionRole"
}

resource "aws_iam_group_policy_attachment" "admins" {
  group      = aws_iam_group.admins.name
  policy_arn = data.aws_iam_policy.managed.arn
}

# The key store would create this role if it came first, and uses it until it is deleted.
resource "aws_iam_service_linked_role" "key_stores" {
  aws_service_name = "cks.kms.amazonaws.com"
  description      = "generation ${var.generation}"
  tags             = local.tags
}
