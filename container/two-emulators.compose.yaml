# Keyspan for KMS, beside the emulator that serves a project's other AWS services.
# docs/guides/containers.md explains it.

# for your own service: `environment: *endpoints`
x-endpoints: &endpoints
  AWS_ENDPOINT_URL: http://localstack:4566
  AWS_ENDPOINT_URL_KMS: http://keyspan:4566
  AWS_ENDPOINT_URL_IAM: http://keyspan:4566
  AWS_ENDPOINT_URL_STS: http://keyspan:4566
  AWS_DEFAULT_REGION: us-east-1
  AWS_ACCESS_KEY_ID: test
  AWS_SECRET_ACCESS_KEY: test

services:
  localstack:
    image: localstack/localstack:4.14
    ports: ['127.0.0.1:4566:4566']
  keyspan:
    image: keyspan-localstack
    ports: ['127.0.0.1:4567:4566']
