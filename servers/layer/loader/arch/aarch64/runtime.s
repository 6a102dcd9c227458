// The entry point, and the functions that compiled Rust expects from the C library.

.text
.balign 4
.globl _start, memcpy, memmove, memset, memcmp, bcmp, strlen, rust_eh_personality, _Unwind_Resume
.globl getauxval, __getauxval

_start:
    mov x0, sp
    bl {start}
rust_eh_personality:
_Unwind_Resume:
    // Only a constructor for outline atomics refers to these two, and the loader runs none.
getauxval:
__getauxval:
    udf 0

memcpy:
memmove:
    sub x3, x0, x1
    cmp x3, x2
    b.lo 4f
    mov x3, x0
    b 2f
1:  ldr q0, [x1], 16
    str q0, [x3], 16
    sub x2, x2, 16
2:  cmp x2, 16
    b.hs 1b
3:  cbz x2, 6f
    ldrb w4, [x1], 1
    strb w4, [x3], 1
    sub x2, x2, 1
    b 3b
    // The target overlaps the end of the source, so the copy runs backward.
4:  cmp x2, 16
    b.lo 5f
    sub x2, x2, 16
    ldr q0, [x1, x2]
    str q0, [x0, x2]
    b 4b
5:  cbz x2, 6f
    sub x2, x2, 1
    ldrb w4, [x1, x2]
    strb w4, [x0, x2]
    b 5b
6:  ret

memset:
    dup v0.16b, w1
1:  cmp x2, 16
    b.lo 2f
    sub x2, x2, 16
    str q0, [x0, x2]
    b 1b
2:  cbz x2, 3f
    sub x2, x2, 1
    strb w1, [x0, x2]
    b 2b
3:  ret

memcmp:
bcmp:
    mov w3, 0
1:  cbz x2, 2f
    ldrb w3, [x0], 1
    ldrb w4, [x1], 1
    sub x2, x2, 1
    subs w3, w3, w4
    b.eq 1b
2:  mov w0, w3
    ret

strlen:
    add x1, x0, 1
1:  ldrb w2, [x0], 1
    cbnz w2, 1b
    sub x0, x0, x1
    ret
