<?php

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Bus\Dispatchable;
use Illuminate\Support\Facades\DB;

class ShipOrder implements ShouldQueue
{
    use Dispatchable;

    public function __construct(private int $order)
    {
    }

    public function handle(): void
    {
        // This stands for a call to a carrier. Unlike sleep, it does not end early when the worker gets its stop signal.
        time_sleep_until(microtime(true) + 2);
        DB::table('orders')->where('id', $this->order)->increment('shipments', 1, ['shipped_by' => config('app.version')]);
    }
}
