/**
 * TLS key exchange options for connecting to an ENI. With OpenSSL 3.0, Node.js offers P-384 first,
 * which dominates the handshake time and is stronger than the certificates need. Later versions
 * keep their default order, which includes post-quantum groups from 3.5 on.
 */
export const KEY_EXCHANGE = process.versions.openssl.startsWith('3.0.')
  ? { ecdhCurve: 'P-256:P-384:P-521' }
  : {};
