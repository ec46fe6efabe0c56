# docker compose -f container/compose.yaml up --wait
# docker compose -f container/compose.yaml run --rm signer
services:
  keyspan:
    image: keyspan
    build:
      context: ..
      dockerfile: container/Containerfile
    command: [--auth, any, --name, keyspan, --pkcs11-port, '4597']
    ports: ['127.0.0.1:4599:4599']
    volumes: ['data:/data', './signer/seed.yaml:/seed.yaml:ro']
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']

  # an application without Node.js; the profile keeps `up --wait` from waiting for it
  signer:
    profiles: [example]
    build:
      context: signer
      dockerfile: Containerfile
    depends_on: [keyspan]
    environment:
      KEYSPAN_URL: http://keyspan:4599
      KEYSPAN_PKCS11_ADDRESS: keyspan:4597
      PIN: '1234'

volumes:
  data:
