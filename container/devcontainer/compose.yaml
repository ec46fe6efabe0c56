# Copy this folder to .devcontainer in your project.
services:
  workspace:
    image: mcr.microsoft.com/devcontainers/javascript-node:26
    command: sleep infinity
    volumes: ['..:/workspace']
    # share Keyspan's network, so that it is reachable at 127.0.0.1
    network_mode: service:keyspan

  keyspan:
    image: keyspan
    command: [--auth, any]
    volumes: ['keyspan:/data']

volumes:
  keyspan:
