// Loads the driver's library as a CUDA program does, and says whether the container has a GPU. It computes nothing.
#include <dlfcn.h>
#include <stdio.h>

int main(void) {
  void *library = dlopen("libcuda.so.1", RTLD_NOW);
  if (library == nullptr) return puts("no library"), 1;
  int (*init)(unsigned) = (int (*)(unsigned))dlsym(library, "cuInit");
  if (init(0) != 0) return puts("no device"), 1;
  printf("driver %s\n", *(const char **)dlsym(library, "standInVersion"));
}
