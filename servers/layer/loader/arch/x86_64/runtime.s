# The entry point, and the functions that compiled Rust expects from the C library.

.text
.globl _start, memcpy, memmove, memset, memcmp, bcmp, strlen, rust_eh_personality, _Unwind_Resume

_start:
    mov rdi, rsp
    and rsp, -16
    call {start}
rust_eh_personality:
_Unwind_Resume:
    ud2

memcpy:
memmove:
    mov rax, rdi
    mov rcx, rdi
    sub rcx, rsi
    cmp rcx, rdx
    jb 4f
    cmp rdx, 256
    jb 2f
    mov rcx, rdx
    rep movsb
    ret
    # Short copies are faster without `rep`.
1:  mov rcx, [rsi]
    mov [rdi], rcx
    add rsi, 8
    add rdi, 8
    sub rdx, 8
2:  cmp rdx, 8
    jae 1b
3:  test rdx, rdx
    jz 6f
    mov cl, [rsi]
    mov [rdi], cl
    inc rsi
    inc rdi
    dec rdx
    jmp 3b
    # The target overlaps the end of the source, so the copy runs backward.
4:  cmp rdx, 8
    jb 5f
    sub rdx, 8
    mov rcx, [rsi + rdx]
    mov [rdi + rdx], rcx
    jmp 4b
5:  sub rdx, 1
    jb 6f
    mov cl, [rsi + rdx]
    mov [rdi + rdx], cl
    jmp 5b
6:  ret

memset:
    mov r8, rdi
    mov eax, esi
    mov rcx, rdx
    rep stosb
    mov rax, r8
    ret

memcmp:
bcmp:
    xor eax, eax
    xor ecx, ecx
1:  cmp rcx, rdx
    je 2f
    movzx eax, byte ptr [rdi + rcx]
    movzx r8d, byte ptr [rsi + rcx]
    inc rcx
    sub eax, r8d
    jz 1b
2:  ret

strlen:
    mov rax, -1
1:  inc rax
    cmp byte ptr [rdi + rax], 0
    jne 1b
    ret
