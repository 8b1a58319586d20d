/* Secrets as people save, paste or type them.
 *
 * A secret of Shoal's own formats contains no blank and no quote, so these can be ignored. One that a user has chosen
 * may contain anything, so a likely accident is refused: dropping it could change a secret that was meant. */
#ifndef SHOAL_SECRET_TEXT_H
#define SHOAL_SECRET_TEXT_H

/* For Shoal's own formats. Overwrites quotes, unusual blanks and invisible characters with spaces. Line ends stay. */
void secret_text_clean(char *text);
/* For one line that a user has chosen. Returns NULL, or the accident and its remedy. */
const char *secret_text_accident(const char *secret);

#endif
