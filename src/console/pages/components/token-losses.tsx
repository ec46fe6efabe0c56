import { TOKEN_LOSS_REMEDY } from '../../../protocol/keyspan/token-loss.js';
import { Finding } from './key-troubles.js';

/** @param losses the result of `describeTokenLosses` */
export const TokenLosses = ({ losses = [] }: { losses: readonly string[] | undefined }) =>
  losses.length > 0 ? (
    <Finding tone="bad" title={losses.join(' ')} remedy={TOKEN_LOSS_REMEDY} />
  ) : null;
