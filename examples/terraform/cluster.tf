resource "aws_cloudhsm_v2_cluster" "this" {
  hsm_type   = "hsm2m.medium"
  mode       = "FIPS"
  subnet_ids = aws_subnet.private[*].id
  tags       = { Name = var.name }

  # A restored cluster differs in these, which must not replace it once you have imported it.
  lifecycle {
    ignore_changes = [source_backup_identifier, subnet_ids]
  }
}

# AWS lets you delete a cluster that a key store uses, but only after its HSMs. So each HSM refuses to go while a store needs it.
resource "aws_cloudhsm_v2_hsm" "first" {
  cluster_id = aws_cloudhsm_v2_cluster.this.id
  subnet_id  = aws_subnet.private[0].id
  # If a step stops `destroy`, the clients keep their access.
  depends_on = [aws_vpc_security_group_ingress_rule.clients]

  lifecycle {
    ignore_changes = [subnet_id]
  }

  provisioner "local-exec" {
    when    = destroy
    command = "sh ${path.module}/steps.sh require-unused ${self.cluster_id}"
  }
}

# The provider has no resources for these steps. The output is the path of the CA's certificate.
resource "terraform_data" "activation" {
  triggers_replace = aws_cloudhsm_v2_hsm.first.cluster_id
  input            = "certificates/customerCA.crt"

  provisioner "local-exec" {
    command = "sh ${path.module}/steps.sh activate ${aws_cloudhsm_v2_hsm.first.cluster_id}"
    # Terraform hides a provisioner's output if its environment is sensitive. The script prints no password.
    environment = {
      ADMIN_PASSWORD   = nonsensitive(var.admin_password)
      KMSUSER_PASSWORD = nonsensitive(var.kmsuser_password)
    }
  }
}

# A cluster accepts a second HSM only once it is active.
resource "aws_cloudhsm_v2_hsm" "second" {
  cluster_id = aws_cloudhsm_v2_cluster.this.id
  subnet_id  = aws_subnet.private[1].id
  depends_on = [terraform_data.activation]

  lifecycle {
    ignore_changes = [subnet_id]
  }

  provisioner "local-exec" {
    when    = destroy
    command = "sh ${path.module}/steps.sh require-unused ${self.cluster_id}"
  }
}
