// Wraps every function of relaxed.h: checks the process, and turns errors into result codes.
//
// This module is compiled for plain x86-64, so it can run before the processor's features have been checked.

import CRelaxed
import Compression
import Platform

/// An error that carries the result code to return to the C caller.
struct CallError: Error {
    let result: relaxed_result
    let message: String

    init(_ result: relaxed_result, _ message: String) {
        self.result = result
        self.message = message
    }
}

/// Why this processor cannot run the library; nil if it can.
private let processorRefusal: InputError? = {
    do throws(InputError) { try ProcessorCheck.run() } catch { return error }
    return nil
}()

/// Runs the body of a C function, and returns its result code. Thrown errors become result codes, too.
func call(_ body: () throws -> relaxed_result) -> Int32 {
    guard relaxed_begin_work() else { return RELAXED_UNAVAILABLE.rawValue }
    defer { relaxed_end_work() }
    do {
        if let processorRefusal { throw CallError(RELAXED_UNAVAILABLE, processorRefusal.description) }
        return try body().rawValue
    } catch {
        let isInput = error is InputError || error is CodecError
        let error = error as? CallError ?? CallError(isInput ? RELAXED_INVALID : RELAXED_FAILED, "\(error)")
        unsafe relaxed_set_error(error.message)
        return error.result.rawValue
    }
}

/// Like `call`, but returns `RELAXED_OK` unless `body` throws.
func perform(_ body: () throws -> Void) -> Int32 {
    call {
        try body()
        return RELAXED_OK
    }
}
