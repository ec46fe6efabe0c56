import { mapOf } from '../../protocol/schema.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { LOOPBACK, parseAddressRange } from '../../core/text/addresses.js';
import * as types from '../setting-types.js';
import type { Setting } from '../setting.js';

const hostAndPort = types.matching(
  (text) => /^(?:[\w.-]+|\[[\da-f:]+\])(?::\d+)?$/i.test(text) && URL.canParse(`https://${text}`),
  'a host, with or without a port',
);

export const XKS_SETTINGS = {
  // XKS proxy
  xksPort: {
    type: types.port,
    flag: '--xks-port <port>',
    help: 'the port on which to serve the XKS proxy API (0 picks a free port)',
  },
  /**
   * A host name to add to the certificate that Keyspan generates for the proxy. The certificate
   * always covers `localhost`, 127.0.0.1 and ::1.
   */
  xksHostname: { type: types.hostname },
  /** Your own TLS certificate for the proxy, with its chain. */
  xksCertificate: { type: types.path, pairedWith: 'xksPrivateKey' },
  /** The private key for `xksCertificate`. */
  xksPrivateKey: { type: types.path },
  /**
   * Requires clients to present a certificate from a CA in this file. If you set it, AWS KMS cannot
   * connect, because KMS presents no client certificate.
   */
  xksClientCa: { type: types.path },
  /** The common name that client certificates must have. */
  xksClientName: { type: types.string(256) },

  // external key stores
  /** Keyspan's KMS connects only to proxies at these addresses. */
  keyStoreAddresses: {
    type: types.listOf(
      types.matching(
        (text) => parseAddressRange(text) !== undefined,
        'an address or a block such as 10.0.0.0/8',
      ),
      256,
    ),
    default: LOOPBACK,
  },
  /** A CA to trust for the proxies' certificates, in addition to the public CAs. */
  keyStoreCa: { type: types.path },
  /** A client certificate for proxies that request one. The real AWS KMS presents none. */
  keyStoreCertificate: { type: types.path, pairedWith: 'keyStorePrivateKey' },
  /** The private key for `keyStoreCertificate`. */
  keyStorePrivateKey: { type: types.path },
  /**
   * Where to connect if a key store uses a VPC endpoint service. Map the service's private DNS name
   * to the proxy's address: `{ PRIVATE-DNS-NAME: 'HOST:PORT' }`.
   */
  keyStoreTargets: { type: { schema: mapOf(hostAndPort.schema), kind: 'map' }, default: {} },
  /** How long a proxy has to respond. The default is what AWS allows. */
  keyStoreTimeoutMs: { type: types.integer(1, 10_000), default: XKS_BOUNDS.answer_ms },
} as const satisfies Record<string, Setting>;
