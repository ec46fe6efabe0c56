import type { XksFailure, XksFault } from '../../protocol/xks/failure.js';
import { findProxyFix } from '../../protocol/xks/fixes.js';

/** What can be changed on the side of KMS. */
const OWN_CHANGES: Partial<Record<XksFault, string>> = {
  AuthenticationFailedException: 'UpdateCustomKeyStore gives an existing store another credential.',
  InvalidUriPathException: 'UpdateCustomKeyStore gives an existing store another path.',
  TimedOut: 'If the proxy is only slow, speed it up or raise keyStoreTimeoutMs.',
};

/** Keyspan serves its own proxy only on request, and a closed port does not show whose it is. */
const SERVE_OWN_PROXY =
  "If it is Keyspan's own proxy, serve it on that port with `keyspan restart --xks-port PORT`.";

/** The fix that `xks check` gives for a failure of the whole proxy, and what a key store adds. */
export function adviseOnProxy(failure: XksFailure): string {
  // the check allows every address
  if (failure.fault === 'AddressRefused')
    return 'Add the address to the setting keyStoreAddresses.';
  const { detail, fault } = failure;
  const isPortClosed = detail?.kind === 'connection' && detail.problem === 'not-listening';
  const change = isPortClosed ? SERVE_OWN_PROXY : OWN_CHANGES[fault];
  return [findProxyFix(failure), change].filter(Boolean).join(' ');
}
