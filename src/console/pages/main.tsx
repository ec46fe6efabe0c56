import { render } from 'preact';
import { Shell } from './shell.js';
import { followFrames } from './state/live.js';
import { ignoreDoubleClicks } from './state/presses.js';
import { refreshOnFocus } from './state/query.js';
import { followAddress } from './state/route.js';
import { shareSecretWithTabs } from './state/secret.js';
import { revealAllText } from './state/visible-text.js';

revealAllText();
followAddress();
shareSecretWithTabs();
followFrames();
ignoreDoubleClicks();
refreshOnFocus();
render(<Shell />, document.getElementById('console') as HTMLElement);
