# Prints "FILE PATH TYPE" for each field of the input. Fields that come and go with the swarm's health are left out, and so
# is the content of the status that a route repeats.
paths as $path
| ($path | map(if type == "number" then "[]" else "." + . end) | join("")) as $name
| select($name | endswith("[]") or startswith(".status.") or startswith(".repair.") or contains(".reasons[]") | not)
| "\(input_filename) \($name) \(getpath($path) | type)"
