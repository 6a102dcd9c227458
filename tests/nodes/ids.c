/* Gives out ids without any library, as somebody in a hurry would: what it needs of a line is
 * looked for as text. An id is the node's name, its process and a count, so that no other life of
 * it and no other node gives the same. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Copies what follows `key` up to one of the `ends`. */
static void copy(char *to, size_t size, const char *line, const char *key, const char *ends) {
  const char *from = strstr(line, key);
  from = from ? from + strlen(key) : "";
  size_t length = strcspn(from, ends);
  snprintf(to, size, "%.*s", (int)length, from);
}

int main(void) {
  char *line = NULL, me[100] = "", client[100], id[30];
  size_t size = 0;
  for (long count = 0; getline(&line, &size, stdin) > 0; count++) {
    int is_init = strstr(line, "\"type\":\"init\"") != NULL;
    if (is_init) copy(me, sizeof me, line, "\"node_id\":\"", "\"");
    copy(client, sizeof client, line, "\"src\":\"", "\"");
    copy(id, sizeof id, line, "\"msg_id\":", ",}");
    printf("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"in_reply_to\":%s,", me, client, id);
    if (is_init) printf("\"type\":\"init_ok\"}}\n");
    else printf("\"type\":\"generate_ok\",\"id\":\"%s-%d-%ld\"}}\n", me, getpid(), count);
    fflush(stdout);
  }
  return 0;
}
