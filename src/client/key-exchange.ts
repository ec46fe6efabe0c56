/**
 * TLS options for the key exchange with an ENI. With OpenSSL 3.0, Node.js offers P-384 first, which
 * takes most of a handshake's time and is stronger than the certificates. Later versions keep their
 * own order, which has post-quantum groups from 3.5 on.
 */
export const KEY_EXCHANGE = process.versions.openssl.startsWith('3.0.')
  ? { ecdhCurve: 'P-256:P-384:P-521' }
  : {};
