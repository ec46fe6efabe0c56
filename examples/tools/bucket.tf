# Keeps the state in the existing bucket `state`, and creates an encrypted bucket (docs/guides/kms.md).
terraform {
  backend "s3" {
    bucket       = "state"
    key          = "terraform.tfstate"
    encrypt      = true
    use_lockfile = true
    # terraform init -backend-config=kms_key_id=ARN
  }
}

resource "aws_kms_key" "letters" {}

resource "aws_s3_bucket" "letters" {
  bucket        = "letters"
  force_destroy = true
  tags          = { team = "post" }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "letters" {
  bucket = aws_s3_bucket.letters.id
  rule {
    bucket_key_enabled = true
    apply_server_side_encryption_by_default {
      sse_algorithm     = "aws:kms"
      kms_master_key_id = aws_kms_key.letters.arn
    }
  }
}
