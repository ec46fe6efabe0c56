package com.amazonaws.cloudhsm.jce.provider;

import java.util.HashMap;
import java.util.Map;

/** Builds a {@link CloudHsmLoggingConfig}. The values are those of {@code configure-jce}. */
public class CloudHsmLoggingConfigBuilder {
  private final Map<String, String> settings = new HashMap<>();

  public CloudHsmLoggingConfigBuilder withLogFile(String file) {
    return with("log_file", file);
  }

  public CloudHsmLoggingConfigBuilder withLogLevel(String level) {
    return with("log_level", level);
  }

  public CloudHsmLoggingConfigBuilder withLogType(String type) {
    return with("log_type", type);
  }

  public CloudHsmLoggingConfigBuilder withLogInterval(String interval) {
    return with("log_interval", interval);
  }

  public CloudHsmLoggingConfig build() {
    return new CloudHsmLoggingConfig(settings);
  }

  private CloudHsmLoggingConfigBuilder with(String key, String value) {
    settings.put(key, value);
    return this;
  }
}
