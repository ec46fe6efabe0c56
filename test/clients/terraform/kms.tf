# Generation 2 changes every resource. The provider waits after most changes, so few resources
# depend on each other.
variable "generation" { type = number }
variable "key_kinds" { type = list(object({ spec = string, usage = string })) }

data "aws_caller_identity" "current" {}

locals {
  first = var.generation == 1
  root  = "arn:aws:iam::${data.aws_caller_identity.current.account_id}:root"
  tags  = { Name = "generation ${var.generation}", "Only${var.generation}" = "yes" }
  key_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Effect = "Allow", Principal = { AWS = local.root }, Action = "kms:*", Resource = "*" },
      {
        Effect    = "Allow"
        Principal = { AWS = [aws_iam_role.app.arn] }
        Action    = local.first ? ["kms:Decrypt"] : ["kms:Decrypt", "kms:Encrypt"]
        Resource  = "*"
      },
    ]
  })
}

resource "aws_kms_key" "kind" {
  for_each                 = { for kind in var.key_kinds : "${kind.spec} ${kind.usage}" => kind }
  customer_master_key_spec = each.value.spec
  key_usage                = each.value.usage
  description              = "generation ${var.generation}"
}

resource "aws_kms_key" "rotated" {
  enable_key_rotation     = true
  rotation_period_in_days = 90 * var.generation
  deletion_window_in_days = 7
}

resource "aws_kms_key" "tagged" { tags = local.tags }
resource "aws_kms_key" "with_policy" { policy = local.key_policy }
resource "aws_kms_key" "disabled" { is_enabled = local.first }
resource "aws_kms_key" "primary" { multi_region = true }
resource "aws_kms_key" "plain" {}

resource "aws_kms_key_policy" "plain" {
  key_id = aws_kms_key.plain.id
  policy = local.key_policy
}

resource "aws_kms_replica_key" "replica" {
  region          = "eu-west-1"
  primary_key_arn = aws_kms_key.primary.arn
  description     = "generation ${var.generation}"
}

resource "aws_kms_external_key" "imported" {
  key_material_base64 = base64sha256("only for tests")
  description         = "generation ${var.generation}"
}

resource "aws_kms_alias" "letters" {
  name          = "alias/letters"
  target_key_id = local.first ? aws_kms_key.plain.id : aws_kms_key.primary.id
}

resource "aws_kms_grant" "role" {
  name              = "letters"
  key_id            = aws_kms_key.plain.id
  grantee_principal = aws_iam_role.app.arn
  operations        = ["Encrypt", "Decrypt"]
  constraints { encryption_context_equals = { generation = var.generation } }
}

resource "aws_kms_grant" "service" {
  key_id             = aws_kms_key.plain.arn
  grantee_principal  = "dynamodb.us-west-2.amazonaws.com"
  retiring_principal = "dynamodb.us-west-2.amazonaws.com"
  operations         = local.first ? ["Decrypt"] : ["Encrypt"]
  retire_on_delete   = true
}

resource "aws_kms_ciphertext" "letter" {
  key_id    = aws_kms_key.plain.id
  plaintext = "letter ${var.generation}"
  context   = { to = "bob" }
}

data "aws_kms_key" "letters" { key_id = aws_kms_alias.letters.arn }
data "aws_kms_alias" "s3" { name = "alias/aws/s3" }
data "aws_kms_public_key" "signer" { key_id = aws_kms_key.kind["ECC_NIST_P256 SIGN_VERIFY"].arn }

data "aws_kms_secrets" "letter" {
  secret {
    name    = "letter"
    payload = aws_kms_ciphertext.letter.ciphertext_blob
    context = { to = "bob" }
  }
}

output "read" {
  value = {
    letter       = nonsensitive(data.aws_kms_secrets.letter.plaintext["letter"])
    multi_region = data.aws_kms_key.letters.multi_region
    managed_key  = data.aws_kms_alias.s3.target_key_arn
    public_key   = data.aws_kms_public_key.signer.public_key_pem
  }
}
