terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = ">= 6.0" }
  }
}

# The endpoint, the region and the credentials come from the environment (`keyspan env`).
provider "aws" {}

variable "name" {
  description = "The name of the VPC, the cluster and the key store."
  default     = "example"
}

variable "admin_password" {
  default   = "only-for-tests-1"
  sensitive = true
}

variable "kmsuser_password" {
  default   = "only-for-tests-2"
  sensitive = true
}

output "cluster_id" { value = aws_cloudhsm_v2_cluster.this.id }

output "hsm_addresses" { value = [aws_cloudhsm_v2_hsm.first.ip_address, aws_cloudhsm_v2_hsm.second.ip_address] }

output "key_store_id" { value = aws_kms_custom_key_store.this.id }

output "key_store_state" { value = data.aws_kms_custom_key_store.connected.connection_state }
