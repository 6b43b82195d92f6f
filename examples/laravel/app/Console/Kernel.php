<?php

namespace App\Console;

use App\Jobs\WriteReport;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Foundation\Console\Kernel as ConsoleKernel;

class Kernel extends ConsoleKernel
{
    protected function schedule(Schedule $schedule): void
    {
        // The old and the new scheduler overlap during a deploy, so onOneServer takes a lock in the database. The task is a queued job,
        // because a queue worker finishes its work before it stops, and the scheduler does not.
        $schedule->job(new WriteReport(now()->startOfMinute()))->everyMinute()->onOneServer();
    }
}
