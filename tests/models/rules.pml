/* Removes the rule whose number is in the environment variable WITHOUT, so that one verifier serves all runs. */
byte without;

#define HOLDS(rule) (without != rule)

inline read_rules() {
    c_code { now.without = getenv("WITHOUT") ? atoi(getenv("WITHOUT")) : 0; }
}
