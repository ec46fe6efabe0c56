import { render } from 'preact';
import { Shell } from './shell.js';
import { followFrames } from './state/live.js';
import { refreshOnFocus } from './state/query.js';
import { followAddress } from './state/route.js';
import { revealAllText } from './state/visible-text.js';

revealAllText();
followAddress();
followFrames();
refreshOnFocus();
render(<Shell />, document.getElementById('console') as HTMLElement);
