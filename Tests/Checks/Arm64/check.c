// Checks the processor, as the command does, and then prints the result of many rounds of AES.
// Exit codes: 1 for a wrong round, 2 for a refused processor.
#include "CPlatformShims.h"
#include <stdio.h>

int main(void) {
    if (!relaxed_has_compiled_instructions()) return 2;

    // FIPS 197, appendix B: the state at the start of round 1, its round key, and the state at the start of round 2.
    const relaxed_block start = {0x2be2f4a0bee33d19, 0x0848f8e92a8dc69a};
    const relaxed_block expected = {0x2b359f68f27f9ca4, 0x49506a0243ea5b6b};
    relaxed_block key = {0xb12c548817fefaa0, 0x05766c2a3939a323};
    relaxed_block state = relaxed_aes_round(start, key);
    if (!relaxed_has_aes_round() || state[0] != expected[0] || state[1] != expected[1]) return 1;

    for (int round = 0; round < 100000; round++) {
        key += state;
        state = relaxed_aes_round(state, key);
    }
    printf("%016llx%016llx\n", state[1], state[0]);
}
