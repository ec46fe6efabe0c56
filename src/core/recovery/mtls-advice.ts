/** Only the user admin may run it, and only from a client that has a certificate. */
export const END_MTLS_ENFORCEMENT =
  'CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:"$ADMIN_PASSWORD" ' +
  'cloudhsm-cli cluster mtls set-enforcement --level none';
