import tls from 'node:tls';

const LEVEL = '@SECLEVEL=';
const TLS_1_3_SUITE = /^!?TLS_/;

/**
 * Returns the option `ciphers` for a TLS server or client, with OpenSSL's security level 1. Node's
 * own level 2 refuses users' certificates if an RSA key has fewer than 2,048 bits.
 * @param ciphers by default Node's own, which a user can replace with `--tls-cipher-list`
 */
export function pinSecurityLevel(ciphers: string = tls.DEFAULT_CIPHERS): string {
  // OpenSSL accepts a level only beside a cipher of TLS 1.2
  const isOnlyTls13 = ciphers.split(':').every((name) => name === '' || TLS_1_3_SUITE.test(name));
  return isOnlyTls13 || ciphers.includes(LEVEL) ? ciphers : `${ciphers}:${LEVEL}1`;
}
