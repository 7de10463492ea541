/* What the clocks of a process say while they are shifted: machine code that is put in or near its vDSO.
 *
 * The vDSO's own functions jump here, and what they were is called from here. `trampoline.py` reads these bytes from
 * `trampoline-ARCHITECTURE.bin`, and knows the places of what it writes. Built with
 * gcc (Debian 12.2.0-14), which has both targets and calls C23 `gnu2x`, by
 *
 *   x86_64-linux-gnu-gcc -std=gnu2x -O2 -falign-functions=1 -falign-jumps=1 -falign-loops=1 -fPIC -ffreestanding
 *      -fno-toplevel-reorder -fno-stack-protector -fno-asynchronous-unwind-tables -fcf-protection=none
 *      -mgeneral-regs-only -c trampoline.c -o trampoline.o
 *   x86_64-linux-gnu-objcopy -O binary -j .text trampoline.o trampoline-x86_64.bin
 *
 *   aarch64-linux-gnu-gcc -std=gnu2x -Os -mcmodel=tiny -fno-pic -ffreestanding -fno-toplevel-reorder -fno-stack-protector
 *      -fno-asynchronous-unwind-tables -mbranch-protection=none -mgeneral-regs-only -ffixed-x18 -ffixed-x28
 *      -c trampoline.c -o trampoline.o
 *   aarch64-linux-gnu-objcopy -O binary -j .text trampoline.o trampoline-arm64.bin
 *
 * Go's signal handlers find the running goroutine in x28.
 */
typedef long i64;
typedef unsigned long u64;

struct time {
    i64 seconds, ns;
};

struct settings {
    i64 shown[12]; /* by clock id: what it was to say when the shift began, in ns; 0: it is not shifted */
    i64 began;     /* true monotonic time, in ns */
    i64 rate;      /* what is added for each ns since then, in 2^-32 */
    u64 span;      /* for how many ns since then it lasts: nobody has to be alive to end it */
    i64 left;      /* what monotonic clocks are ahead by afterwards, as they never run back */
};

enum { MONOTONIC = 1, MONOTONIC_COARSE = 6, ALL_MONOTONIC = 1 << 1 | 1 << 4 | 1 << 6 | 1 << 7 };

/* In this order, which `trampoline.py` knows. `original` gets the first instructions of the vDSO's clock_gettime, and a
 * jump to the rest. */
#ifdef __aarch64__
/* A function that has already signed its return address enters one instruction earlier. */
asm(".text\n"
    "settings: .fill 16, 8, 0\n"
    "original: .fill 7, 4, 0xd503201f\n"
    "autiasp\n b shifted_clock_gettime\n"
    "autiasp\n b shifted_gettimeofday\n");
#else
asm(".text\n"
    "settings: .fill 16, 8, 0\n"
    "original: .fill 32, 1, 0x90\n"
    ".balign 8\n jmp shifted_clock_gettime\n"
    ".balign 8\n jmp shifted_gettimeofday\n"
    ".balign 8\n jmp shifted_time\n"
    ".balign 8\n");
#endif

extern struct settings settings __attribute__((visibility("hidden")));
extern long original(int clock, struct time *told) __attribute__((visibility("hidden")));

static void tell(struct time *told, u64 ns) {
    told->seconds = ns / 1000000000;
    told->ns = ns % 1000000000;
}

static u64 in_ns(const struct time *told) { return told->seconds * 1000000000 + told->ns; }

static __attribute__((used, noinline)) long shifted_clock_gettime(int clock, struct time *told) {
    if ((unsigned)clock >= 12)
        return original(clock, told);
    i64 shown = settings.shown[clock];
    if (shown) {
        long failed = original(MONOTONIC, told);
        u64 since = in_ns(told) - settings.began;
        if (failed)
            return failed;
        if (since < settings.span) {
            tell(told, shown + since + (i64)(((__int128)since * settings.rate) >> 32));
            return 0;
        }
    }
    i64 left = ALL_MONOTONIC >> clock & 1 ? settings.left : 0;
    /* The coarse one is some ms behind, and was not so during the shift. */
    long failed = original(left && clock == MONOTONIC_COARSE ? MONOTONIC : clock, told);
    if (left && !failed)
        tell(told, in_ns(told) + left);
    return failed;
}

static __attribute__((used)) long shifted_gettimeofday(struct time *told, int *zone) {
    if (told) {
        shifted_clock_gettime(0, told);
        told->ns /= 1000;
    }
    if (zone)
        zone[0] = zone[1] = 0;
    return 0;
}

#ifndef __aarch64__
static __attribute__((used)) long shifted_time(i64 *seconds) {
    struct time told;
    shifted_clock_gettime(0, &told);
    if (seconds)
        *seconds = told.seconds;
    return told.seconds;
}
#endif
