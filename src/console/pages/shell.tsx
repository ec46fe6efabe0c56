import { useSignal, useSignalEffect } from '@preact/signals';
import { CommandBar } from './components/command-bar.js';
import { Command } from './components/command.js';
import { Notice } from './components/layout.js';
import { Status } from './components/status.js';
import { CurrentPage } from './current-page.js';
import { Navigation } from './navigation.js';
import { PAGES } from './pages.js';
import { connection, installation } from './state/live.js';
import { currentPage } from './state/route.js';
import { secret, ticketState } from './state/secret.js';

export function Shell() {
  if (secret.value === undefined) return ticketState.value === 'sent' ? null : <SignIn />;
  const page = PAGES.find(({ path }) => path === currentPage.value) ?? PAGES[0];
  return (
    <div class="shell">
      <button type="button" class="skip" onClick={() => document.querySelector('h1')?.focus()}>
        Skip to the content
      </button>
      <header class="sidebar">
        <Brand />
        <Navigation current={page} />
        <Installation />
      </header>
      <div class="content">
        <main class={connection.value === 'lost' ? 'is-stale' : undefined}>
          {connection.value === 'lost' && <ConnectionLost />}
          {installation.value && <CurrentPage key={page.path} page={page} />}
        </main>
        <CommandBar />
      </div>
    </div>
  );
}

const Brand = () => (
  <div class="brand">
    <img src="icon.svg" alt="" /> Keyspan
  </div>
);

const ConnectionLost = () => (
  <Notice tone="warn" role="alert">
    <strong>The daemon does not answer.</strong> This page shows its last state, and reconnects by
    itself when the daemon is back. If it does not, run <code>keyspan console</code>.
  </Notice>
);

function Installation() {
  const about = installation.value;
  return (
    <div class="installation">
      {about && (
        <>
          <Status state={connection.value === 'lost' ? 'OFFLINE' : about.state} />
          <p title={about.home}>
            {about.account} · {about.region}
            <br />
            Version {about.version}
          </p>
        </>
      )}
      <ThemeChoice />
    </div>
  );
}

function ThemeChoice() {
  const theme = useSignal(localStorage.getItem('theme') ?? 'system');
  useSignalEffect(() => {
    document.documentElement.dataset['theme'] = theme.value;
    localStorage.setItem('theme', theme.value);
  });
  return (
    <select
      aria-label="Theme"
      value={theme.value}
      onChange={(event) => (theme.value = event.currentTarget.value)}
    >
      <option value="system">System theme</option>
      <option value="light">Light theme</option>
      <option value="dark">Dark theme</option>
    </select>
  );
}

const SignIn = () => (
  <main class="sign-in">
    <Brand />
    <h1>Sign in from the command line</h1>
    {connection.value === 'closed' && (
      <Notice tone="off" role="alert">
        The console was closed, and its address no longer works.
      </Notice>
    )}
    {ticketState.value === 'refused' && (
      <Notice tone="bad" role="alert">
        This address could not sign you in. It works only once, for a few minutes, and not for other
        users of the machine.
      </Notice>
    )}
    <p>
      This tab does not have the console's secret. The following command opens the console signed
      in. With <code>--url</code> it prints an address that you can paste here.
    </p>
    <Command text="keyspan console" />
  </main>
);
