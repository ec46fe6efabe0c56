import { render } from 'preact';
import { Shell } from './shell.js';
import { followFrames } from './state/live.js';
import { followAddress } from './state/route.js';
import { revealAllText } from './state/visible-text.js';

revealAllText();
followAddress();
followFrames();
render(<Shell />, document.getElementById('console') as HTMLElement);
