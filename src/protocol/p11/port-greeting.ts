// The two lines that open a connection to the PKCS #11 port, before p11-kit's protocol begins.
// Their beginnings must never change, so that any two versions can report that they differ.
//
//   module:  keyspan-pkcs11 VERSION SECRET      (the secret may be empty)
//   daemon:  keyspan-pkcs11 ok                  or: keyspan-pkcs11 refused REASON
import { LIMITS } from '../../core/limits.js';

export const PORT_GREETING = 'keyspan-pkcs11 ';
export const PORT_ACCEPTED = `${PORT_GREETING}ok`;
export const PORT_REFUSED = `${PORT_GREETING}refused `;

export interface PortGreeting {
  /** Keyspan's version, of which the module is a part */
  readonly version: string;
  readonly secret: string;
}

const LINE = new RegExp(String.raw`^${PORT_GREETING}([\w.+-]{1,64}) ([^\n]*)\n$`);

/**
 * Parses all that a peer has sent so far. The module sends nothing more until it has the answer.
 * @returns `foreign` as soon as the text cannot become a greeting
 */
export function readPortGreeting(text: string): PortGreeting | 'incomplete' | 'foreign' {
  const isPossible =
    PORT_GREETING.startsWith(text.slice(0, PORT_GREETING.length)) &&
    text.length <= LIMITS.p11_port_line_max_bytes;
  if (isPossible && !text.includes('\n')) return 'incomplete';
  const [, version, secret = ''] = (isPossible && LINE.exec(text)) || [];
  return version === undefined ? 'foreign' : { version, secret };
}
