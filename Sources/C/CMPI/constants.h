// The constants that mpi.h defines in Open MPI and in MPICH. Tests/Checks/Python/test_mpi_libraries.py compares them with both
// real headers. A handle is a pointer in Open MPI and an int in MPICH. One type serves for both, because the supported
// processors are little-endian and pass both in a register.

// The name, the symbol in Open MPI, the value in MPICH.
#define HANDLES(X)                                   \
    X(COMM_WORLD, "ompi_mpi_comm_world", 0x44000000) \
    X(COMM_SELF, "ompi_mpi_comm_self", 0x44000001)   \
    X(BYTE, "ompi_mpi_byte", 0x4c00010d)             \
    X(INT, "ompi_mpi_int", 0x4c000405)               \
    X(FLOAT, "ompi_mpi_float", 0x4c00040a)           \
    X(SUM, "ompi_mpi_op_sum", 0x58000003)            \
    X(INFO_NULL, "ompi_mpi_info_null", 0x1c000000)

// The name, the value in Open MPI, the value in MPICH.
#define NUMBERS(X)            \
    X(STATUS_IGNORE, 0, 1)    \
    X(IN_PLACE, 1, -1)        \
    X(ANY_SOURCE, -1, -2)     \
    X(COMM_TYPE_SHARED, 0, 1) \
    X(THREAD_SERIALIZED, 2, 2) \
    X(THREAD_MULTIPLE, 3, 3)
