/* One segment. The dynamic section must be read-only, or glibc relocates it in the page that all processes share. */
PHDRS {
  text PT_LOAD FLAGS(5) FILEHDR PHDRS;
  dynamic PT_DYNAMIC FLAGS(4);
}
SECTIONS {
  . = SIZEOF_HEADERS;
  .hash : { *(.hash) } :text
  .dynamic : { *(.dynamic) } :text :dynamic
  .text : { *(.text*) *(.rodata*) } :text
}
