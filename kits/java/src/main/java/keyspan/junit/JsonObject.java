package keyspan.junit;

import static java.util.stream.Collectors.toUnmodifiableMap;

import java.util.List;
import java.util.Map;
import java.util.Optional;

/** An object in one of Keyspan's replies. It may have fields that this kit does not know. */
record JsonObject(Map<String, Object> fields) {
  boolean has(String name) {
    return fields.get(name) != null;
  }

  String getString(String name) {
    return get(name, String.class);
  }

  Optional<String> findString(String name) {
    return has(name) ? Optional.of(getString(name)) : Optional.empty();
  }

  long getLong(String name) {
    return get(name, Number.class).longValue();
  }

  JsonObject getObject(String name) {
    return get(name, JsonObject.class);
  }

  List<JsonObject> getObjects(String name) {
    List<?> items = get(name, List.class);
    return items.stream().map(JsonObject.class::cast).toList();
  }

  List<String> getStrings(String name) {
    List<?> items = get(name, List.class);
    return items.stream().map(String.class::cast).toList();
  }

  Map<String, String> toStringMap() {
    return fields.keySet().stream().collect(toUnmodifiableMap(name -> name, this::getString));
  }

  private <T> T get(String name, Class<T> type) {
    Object value = fields.get(name);
    if (!type.isInstance(value)) {
      throw new KeyspanException(
          "KeyspanConnection", "Keyspan's reply has no valid field \"" + name + "\".");
    }
    return type.cast(value);
  }
}
