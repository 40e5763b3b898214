// The part that valgrind calls: options, the instrumentation of the program's code, and the report.
#include "machine.h"
#include "pub_tool_tooliface.h"
#include "pub_tool_options.h"

#define COUNTER_TICK 400  // picoseconds: the time-stamp counter runs at 2.5 GHz
#define COUNTER_READ (8 * NANOSECOND)
#define RIP offsetof(VexGuestAMD64State, guest_RIP)
#define WORD(value) mkIRExpr_HWord((HWord)(value))
extern SysRes VG_(am_mmap_anon_float_client)(SizeT length, Int protection);

struct Options options;
struct Counts counts;
static Addr switch_address;  // a jump to this address ends the turn
static Bool is_forked_child;
static IRSB *out;    // the block being instrumented
static Time unpaid;  // the cost of its instructions that is not yet added to `now`

static ULong on_rdtsc(void) {
    now += COUNTER_READ;
    return read_clock() / COUNTER_TICK;
}
static ULong on_rdrand(void) { return 1ULL << 32 | (UInt)next_random(); }
static void on_rdtscp(VexGuestAMD64State *registers) {
    ULong ticks = on_rdtsc();
    registers->guest_RAX = (UInt)ticks;
    registers->guest_RDX = ticks >> 32;
    registers->guest_RCX = self->cpu;
}

static void emit(IRStmt *statement) { addStmtToIRSB(out, statement); }

static IRExpr *emit_value(IRExpr *expression) {
    IRTemp value = newIRTemp(out->tyenv, typeOfIRExpr(out->tyenv, expression));
    emit(IRStmt_WrTmp(value, expression));
    return IRExpr_RdTmp(value);
}

static IRExpr *emit_load(Time *variable) { return emit_value(IRExpr_Load(Iend_LE, Ity_I64, WORD(variable))); }

static IRExpr *emit_call(void *function, IRExpr **arguments, IRExpr *guard) {
    IRDirty *call = unsafeIRDirty_1_N(newIRTemp(out->tyenv, Ity_I64), 0, "simulator", function, arguments);
    call->mFx = Ifx_Modify;
    call->mAddr = WORD(&now);
    call->mSize = sizeof now;
    if (guard) call->guard = guard;
    if (arguments[0] && arguments[0]->tag == Iex_GSPTR) {
        call->nFxState = 1;
        call->fxState[0] = (typeof(call->fxState[0])){Ifx_Modify, 16, sizeof *guest - 16, 0, 0};
    }
    emit(IRStmt_Dirty(call));
    return IRExpr_RdTmp(call->tmp);
}

static void emit_switch_if(IROp comparison, IRExpr *left, IRExpr *right) {
    emit(IRStmt_Exit(emit_value(IRExpr_Binop(comparison, left, right)), Ijk_Boring, IRConst_U64(switch_address), RIP));
}

static void emit_payment(void) {
    if (unpaid)
        emit(IRStmt_Store(Iend_LE, WORD(&now), emit_value(IRExpr_Binop(Iop_Add64, emit_load(&now), WORD(unpaid)))));
    unpaid = 0;
}

static void emit_access(IRExpr *address, IRExpr *guard, Addr pc, Int kind, Bool may_switch) {
    if (guard) emit_payment();
    Time later = may_switch ? options.instruction : 0;  // an instruction that starts again pays only once
    IRExpr **arguments = mkIRExprVec_4(address, WORD(pc), WORD(kind | may_switch * MAY_SWITCH), WORD(unpaid - later));
    IRExpr *ends_turn = emit_call(on_access, arguments, guard);
    if (may_switch) emit_switch_if(Iop_CmpNE64, ends_turn, WORD(0));
    unpaid = later;
}

// The load of an instruction that modifies memory fetches the line for writing at once.
static Int kind_of_load(const IRSB *block, Int index, IRExpr *address) {
    for (Int i = index; i < block->stmts_used && block->stmts[i]->tag != Ist_IMark; i++) {
        const IRStmt *statement = block->stmts[i];
        if (statement->tag == Ist_CAS) return ATOMIC;
        if (statement->tag == Ist_Store && eqIRAtom(statement->Ist.Store.addr, address)) return WRITE;
    }
    return READ;
}

// Valgrind 3.19 wrongly clears the upper lanes of the result of a scalar FMA. `instrument` drops those writes, and ends
// the block there, because the rest of the block may already use the zeros.
static Bool is_scalar_fma(Addr pc) {
    const UChar *code = (UChar *)pc;
    return pc && code[0] == 0xC4 && (code[1] & 31) == 2 && code[3] >= 0x99 && code[3] <= 0xBF && (code[3] & 9) == 9;
}

static Bool clears_lane(const IRStmt *statement) {
    if (statement->tag != Ist_Put || statement->Ist.Put.offset == RIP || statement->Ist.Put.data->tag != Iex_Const)
        return False;
    return statement->Ist.Put.data->Iex.Const.con->tag == Ico_U32 ||
           statement->Ist.Put.data->Iex.Const.con->tag == Ico_U64;
}

static void replace_callee(IRDirty *call, const HChar *name, void *replacement) {
    if (VG_(strcmp)(call->cee->name, name) == 0) {
        emit_payment();
        call->cee = mkIRCallee(0, name, replacement);
    }
}

static IRSB *instrument(VgCallbackClosure *closure, IRSB *in, const VexGuestLayout *layout,
                        const VexGuestExtents *extents, const VexArchInfo *host, IRType guest_word, IRType host_word) {
    out = deepCopyIRSBExceptStmts(in);
    if (closure->nraddr == switch_address) {
        out->next = emit_call(switch_thread, mkIRExprVec_1(IRExpr_GSPTR()), NULL);
        out->jumpkind = Ijk_Boring;
        return out;
    }
    emit(IRStmt_Put(offsetof(VexGuestAMD64State, RESUME_AT), WORD(closure->nraddr)));
    emit_switch_if(Iop_CmpLT64S, emit_load(&deadline), emit_load(&now));
    Addr pc = 0;
    Bool is_untouched = False;  // the instruction has had no effect yet
    Bool has_line = False;      // the instruction owns its cache line
    for (Int i = 0; i < in->stmts_used; i++) {
        IRStmt *statement = in->stmts[i];
        if (is_scalar_fma(pc) && clears_lane(statement)) continue;
        if (is_scalar_fma(pc) && statement->tag == Ist_IMark) {
            emit_payment();
            out->next = WORD(statement->Ist.IMark.addr);
            out->jumpkind = Ijk_Boring;
            return out;
        }
        if (statement->tag == Ist_IMark) {
            pc = statement->Ist.IMark.addr;
            unpaid += options.instruction;
            is_untouched = True;
            has_line = False;
        }
        if (statement->tag == Ist_WrTmp && statement->Ist.WrTmp.data->tag == Iex_Load) {
            IRExpr *address = statement->Ist.WrTmp.data->Iex.Load.addr;
            Int kind = kind_of_load(in, i, address);
            emit_access(address, NULL, pc, kind, is_untouched);
            is_untouched = False;
            has_line = kind != READ;
        }
        if (statement->tag == Ist_Store && !has_line)
            emit_access(statement->Ist.Store.addr, NULL, pc, WRITE, is_untouched);
        if (statement->tag == Ist_CAS && !has_line)
            emit_access(statement->Ist.CAS.details->addr, NULL, pc, ATOMIC, is_untouched);
        if (statement->tag == Ist_LoadG)
            emit_access(statement->Ist.LoadG.details->addr, statement->Ist.LoadG.details->guard, pc, READ, False);
        if (statement->tag == Ist_StoreG)
            emit_access(statement->Ist.StoreG.details->addr, statement->Ist.StoreG.details->guard, pc, WRITE, False);
        if (statement->tag == Ist_MBE) {
            unpaid += options.atomic;
            emit_call(end_overlap, mkIRExprVec_0(), NULL);
        }
        if (statement->tag == Ist_Exit) emit_payment();
        if (statement->tag == Ist_Dirty) {
            replace_callee(statement->Ist.Dirty.details, "amd64g_dirtyhelper_RDTSC", on_rdtsc);
            replace_callee(statement->Ist.Dirty.details, "amd64g_dirtyhelper_RDTSCP", on_rdtscp);
            replace_callee(statement->Ist.Dirty.details, "amd64g_dirtyhelper_RDRAND", on_rdrand);
        }
        Bool sets_rip = statement->tag == Ist_Put && statement->Ist.Put.offset == RIP;
        is_untouched &= statement->tag == Ist_IMark || statement->tag == Ist_WrTmp || statement->tag == Ist_NoOp ||
                        statement->tag == Ist_Exit || sets_rip;
        emit(statement);
    }
    if (in->jumpkind == Ijk_Sys_syscall) unpaid -= options.instruction;  // it may start again, too
    emit_payment();
    if (in->jumpkind == Ijk_Yield) {
        emit_call(on_pause, mkIRExprVec_0(), NULL);
        out->jumpkind = Ijk_Boring;
    }
    if (in->jumpkind == Ijk_Sys_syscall)
        emit_switch_if(Iop_CmpNE64, emit_call(on_syscall, mkIRExprVec_2(IRExpr_GSPTR(), WORD(pc)), NULL), WORD(0));
    return out;
}

static void write_report(Int exit_code) {
    VgFile *file = is_forked_child ? NULL : VG_(fopen)(options.report, VKI_O_CREAT | VKI_O_TRUNC | VKI_O_WRONLY, 0600);
    if (!file) return;
    VG_(fprintf)(file, "count\tpicoseconds\t%lld\ncount\tstop\t%d\n", now, exit_code);
#define PRINT(name) VG_(fprintf)(file, "count\t" #name "\t%lld\n", counts.name);
    COUNTS(PRINT)
    report_transfers(file);
    VG_(fclose)(file);
}

void stop_machine(Int exit_code) {
    write_report(exit_code);
    VG_(exit)(exit_code);
}

static void finish(Int exit_code) { write_report(0); }

static void after_fork(ThreadId unused) {
    is_forked_child = True;
    horizon = NEVER;
    FOR_THREADS (thread) {
        if (thread != self) {
            thread->alive = False;
            set_clock(thread, NEVER);
        }
    }
}

static Bool read_option(const HChar *argument) {
    const HChar *text;
#define READ_OPTION(name)                                                                                              \
    if (VG_INT_CLO(argument, "--" #name, options.name)) return True;
    OPTIONS(READ_OPTION)
    if (VG_STR_CLO(argument, "--root", options.root) || VG_STR_CLO(argument, "--report", options.report)) return True;
    if (options.stall_count == MAX_STALLS || !VG_STR_CLO(argument, "--stall", text)) return False;
    HChar *rest;
    Long cpu = VG_(strtoll10)(text, &rest);
    Long start = VG_(strtoll10)(rest + 1, &rest);
    Long length = VG_(strtoll10)(rest + 1, &rest);
    options.stalls[options.stall_count++] = (Stall){cpu, start, start + length};
    return True;
}

static void print_usage(void) { VG_(printf)("    see Tests/Checks/ManyCores/simulate --help\n"); }

static void start(void) {
    switch_address =
        sr_Res(VG_(am_mmap_anon_float_client)(VKI_PAGE_SIZE, VKI_PROT_READ | VKI_PROT_WRITE | VKI_PROT_EXEC));
    *(UChar *)switch_address = 0xC3;  // any valid instruction: `instrument` replaces it
    CpuSet all = {{0}};
    for (Int cpu = 0; cpu < options.cores; cpu++) insert(&all, cpu);
    self = new_thread(&all);
    start_caches();
    VG_(atfork)(NULL, NULL, after_fork);
}

static void describe_tool(void) {
    VG_(details_name)("many-cores");
    VG_(details_description)("a simulated many-core machine");
    VG_(details_copyright_author)("");
    VG_(details_bug_reports_to)("");
    VG_(details_avg_translation_sizeB)(640);
    VG_(basic_tool_funcs)(start, instrument, finish);
    VG_(needs_command_line_options)(read_option, print_usage, print_usage);
    // A turn can end before any instruction, so the registers must always be up to date.
    VG_(clo_vex_control).iropt_register_updates_default = VG_(clo_px_file_backed) = VexRegUpdAllregsAtEachInsn;
    VG_(clo_vex_control).guest_chase = False;
    VG_(clo_vex_control).iropt_unroll_thresh = 0;
    VG_(clo_vex_control).guest_max_insns = 30;
}
VG_DETERMINE_INTERFACE_VERSION(describe_tool)
