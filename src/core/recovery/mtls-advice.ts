/** Only the user admin may run this command, and only from a client that has a certificate. */
export const formatEndOfEnforcement = (cluster: string): string =>
  'CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:"$ADMIN_PASSWORD" ' +
  `cloudhsm-cli cluster mtls set-enforcement --level none --cluster-id ${cluster}`;
