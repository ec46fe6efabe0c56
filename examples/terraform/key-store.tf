resource "aws_kms_custom_key_store" "this" {
  custom_key_store_name    = var.name
  cloud_hsm_cluster_id     = aws_cloudhsm_v2_hsm.second.cluster_id
  key_store_password       = var.kmsuser_password
  trust_anchor_certificate = file(terraform_data.activation.output)

  # A key store can move to a restored cluster. The provider would then replace the store, and with it every key.
  lifecycle {
    ignore_changes = [cloud_hsm_cluster_id, trust_anchor_certificate]
  }
}

# The provider does not connect a key store. It reports success if KMS refuses to delete one, so `disconnect` first looks for keys.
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
