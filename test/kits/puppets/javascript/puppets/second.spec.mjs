import { declarePuppets } from '../puppet-tests.mjs';

declarePuppets();
