resource "aws_kms_custom_key_store" "this" {
  custom_key_store_name    = var.name
  cloud_hsm_cluster_id     = aws_cloudhsm_v2_hsm.second.cluster_id
  key_store_password       = var.kmsuser_password
  trust_anchor_certificate = file(terraform_data.activation.output)
}

# The provider does not connect a key store, and cannot delete a connected one.
resource "terraform_data" "connection" {
  triggers_replace = aws_kms_custom_key_store.this.id

  provisioner "local-exec" {
    command = "sh ${path.module}/steps.sh connect ${self.triggers_replace}"
  }

  provisioner "local-exec" {
    when    = destroy
    command = "sh ${path.module}/steps.sh disconnect ${self.triggers_replace}"
  }
}

data "aws_kms_custom_key_store" "connected" {
  custom_key_store_id = terraform_data.connection.triggers_replace
  depends_on          = [terraform_data.connection]
}
